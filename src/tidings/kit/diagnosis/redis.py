"""Checks the Redis with the delivery ledger: writes, its eviction policy, its persistence and its clock."""

from collections.abc import Iterable, Mapping
from contextlib import suppress
from datetime import UTC, datetime
from typing import Any

from redis.asyncio import Redis
from redis.exceptions import MaxClientsReachedError, NoPermissionError, RedisError, ResponseError

from tidings.kit.diagnosis.check_runner import DiagnosticCheck
from tidings.kit.diagnosis.clocks import compare_clock
from tidings.kit.diagnosis.findings import Area, Finding, Subject
from tidings.kit.ids import now
from tidings.kit.redis.hash_slots import check_writes, primaries
from tidings.kit.redis.servers import (
    CLIENTS_NEEDED,
    MIN_CLIENTS,
    REDIS_CALLS,
    UNREACHABLE,
    redis_reason,
    require_standalone_server,
)
from tidings.kit.settings import SettingsError, name_variable

PERMISSIONS = "ACL SETUSER tidings +info +config|get"
_FULL = 0.9
_SECONDS = 2.0
_TWICE = "notifications may be sent twice"
_MORE_CLIENTS = "Raise `maxclients`, choose a larger plan, or stop other programs that use this Redis"


def redis_check(redis: Redis, *, production: bool) -> DiagnosticCheck:
    """Build the diagnostic check of Redis: writes, its clock, clients, memory and persistence."""
    server = Subject(Area.CACHE, "redis")
    variable = name_variable("TIDINGS_CACHE_URL")

    async def examine() -> Iterable[Finding]:
        found: list[Finding] = []
        try:
            try:
                await check_writes(redis)
            except ResponseError as error:
                if "unknown command" in str(error):  # a Sentinel, which was down when the service started
                    await require_standalone_server(redis, seconds=_SECONDS)
                found.append(server.error(_describe_redis_failure(error), REDIS_CALLS.remedy))
            nodes = await primaries(redis)
            for node in nodes:
                options = node.connection_pool.connection_kwargs
                at = f" at {options['host']}:{options['port']}" if len(nodes) > 1 else ""
                found.append(await compare_redis_clock(node, at))
                info = await node.info()
                found += (
                    *_check_clients(info, at),
                    _check_memory(info, at),
                    await _check_persistence(node, info, at, production=production),
                )
        except SettingsError as error:
            remedy = f"Correct {variable}, and restart all services"
            return [server.error(_describe_redis_failure(error), remedy)]
        except NoPermissionError as error:
            remedy = f"Add the permissions: `{PERMISSIONS}`"
            return [*found, server.unknown(f"The doctor may not read the settings: {error}", remedy)]
        except MaxClientsReachedError as error:
            return [*found, server.error(_describe_redis_failure(error), _MORE_CLIENTS)]
        except UNREACHABLE as error:
            remedy = (
                "Check whether it runs, whether its certificate is valid, and the address, user and password "
                f"in {variable}. If it does not start after a power cut, repair the file that its log "
                "names with `valkey-check-aof --fix` or `redis-check-aof --fix`"
            )
            return [*found, server.error(_describe_redis_failure(error), remedy)]
        return found

    return DiagnosticCheck(server, examine)


async def compare_redis_clock(redis: Redis, at: str = "") -> Finding:
    asked_at = now()
    seconds, microseconds = await redis.time()
    return compare_clock(f"redis{at}", datetime.fromtimestamp(seconds + microseconds / 1e6, UTC), asked_at)


def _describe_redis_failure(error: Exception) -> str:
    return f"It cannot be used ({redis_reason(error).rstrip('.')}): {_TWICE}, and limits do not count"


def _check_clients(info: Mapping[str, Any], at: str) -> Iterable[Finding]:
    """Warn if Redis allows too few clients, or all are in use. Some servers do not show their limit."""
    limit = info.get("maxclients")
    used = info.get("connected_clients", 0)
    if not limit or (limit >= MIN_CLIENTS and used < limit):
        return []
    state = ", and refuses further ones" if used >= limit else ""
    message = f"It allows {limit} clients{state}. {CLIENTS_NEEDED}"
    return [Subject(Area.CACHE, f"redis clients{at}").warning(message, _MORE_CLIENTS)]


def _check_memory(info: Mapping[str, Any], at: str) -> Finding:
    subject = Subject(Area.CACHE, f"redis memory{at}")
    policy = str(info.get("maxmemory_policy"))
    max_memory = info.get("maxmemory", 0)
    used = info.get("used_memory", 0)
    if max_memory and policy != "noeviction":
        message = f"maxmemory-policy is {policy}. When Redis is full, it deletes keys, and {_TWICE}"
        return subject.error(message, "Set `maxmemory-policy noeviction`, and give Redis enough memory")
    if max_memory and used >= _FULL * max_memory:
        message = (
            f"It uses {used / max_memory:.0%} of its {max_memory / 2**20:,.0f} MiB. "
            "When it is full, it rejects writes"
        )
        return subject.warning(message, "Raise `maxmemory`")
    return subject.ok("It does not evict keys, and has free memory")


async def _check_persistence(redis: Redis, info: Mapping[str, Any], at: str, *, production: bool) -> Finding:
    subject = Subject(Area.CACHE, f"redis persistence{at}")
    failed = [
        name for name in ("aof_last_write_status", "rdb_last_bgsave_status") if info.get(name, "ok") != "ok"
    ]
    if failed:
        message = f"It cannot write to its disk ({', '.join(failed)}), and may reject all writes"
        return subject.error(message, "Check whether its disk is full or read-only. Its log shows the reason")
    if info.get("aof_enabled"):
        return subject.ok("It writes an append-only file")
    saved = None
    with suppress(RedisError):  # managed services do not show this setting
        saved = (await redis.config_get("save")).get("save")
    if saved is None:
        return subject.unknown("It has no append-only file, and does not show whether it writes snapshots")
    if saved:
        return subject.ok("It writes snapshots. A crash loses the changes since the last one")
    if not production:
        return subject.ok("A restart deletes its data, which is fine for development")
    return subject.warning(f"A restart deletes its data. After that, {_TWICE}", "Set `appendonly yes`")
