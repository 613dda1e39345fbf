"""Checks RabbitMQ through its management API: policies, alarms, partitions, free disk, copies of queues.

Source: https://www.rabbitmq.com/docs/management
"""

import re
from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping, Sequence
from http import HTTPStatus
from typing import Any
from urllib.parse import quote

import aiohttp
import msgspec
from yarl import URL

from tidings.kit.broker.port import BrokerTopology
from tidings.kit.broker.rabbitmq.topology import Layout
from tidings.kit.diagnosis.check_runner import CHECK_TIMEOUT, DiagnosticCheck
from tidings.kit.diagnosis.findings import Area, Finding, Subject

FULL = 3
"""The number of copies of a new queue, if the cluster has enough nodes (`quorum_initial_group_size`)."""

_EXPIRY_POLICIES = ("message-ttl", "expires")
_LIMITS = ("max-length", "max-length-bytes")
_GIBIBYTE = 2**30


class _Node(msgspec.Struct):
    name: str
    running: bool = True
    mem_alarm: bool = False
    disk_free_alarm: bool = False
    disk_free: Any = None
    partitions: list[str] = []


class _Queue(msgspec.Struct):
    name: str
    policy: str | None = None
    operator_policy: str | None = None
    effective_policy_definition: Any = None
    members: list[str] = []


def rabbitmq_check(
    session: aiohttp.ClientSession, api_url: str, broker_url: str, topology: BrokerTopology
) -> DiagnosticCheck:
    """A check of the nodes, and of the policies on the queues of the topology."""
    subject = Subject(Area.BROKER, "rabbitmq")
    layout = Layout(topology)
    vhost = URL(broker_url).path[1:] or "/"

    async def examine() -> Iterable[Finding]:
        try:
            nodes = await _read_management_api(session, api_url, "nodes", list[_Node])
            queues = await _read_management_api(
                session, api_url, f"queues/{quote(vhost, safe='')}", list[_Queue]
            )
        except (aiohttp.ClientError, OSError, msgspec.MsgspecError) as error:
            return [_api_error_finding(subject, error, vhost)]
        ours = [queue for queue in queues if queue.name in layout.names]
        running = [node.name for node in nodes if node.running]
        copies = check_queue_replicas(running, {queue.name: queue.members for queue in ours}, vhost=vhost)
        return [*map(_check_node, nodes), *_check_policies(ours, layout), *copies]

    return DiagnosticCheck(subject, examine)


def _api_error_finding(subject: Subject, error: Exception, vhost: str) -> Finding:
    status = error.status if isinstance(error, aiohttp.ClientResponseError) else None
    why = f"HTTP {status}" if status else type(error).__name__
    remedy = "Check the address, user and password in TIDINGS_GATEWAY_RABBITMQ_API_URL"
    if status in {HTTPStatus.UNAUTHORIZED, HTTPStatus.FORBIDDEN}:
        remedy += f". The user needs the tag `monitoring` and access to the virtual host `{vhost}`"
    return subject.unknown(f"The management API could not be read ({why})", remedy)


async def _read_management_api(session: aiohttp.ClientSession, api_url: str, what: str, kind: Any) -> Any:  # noqa: ANN401 - as the kind has it
    base = URL(api_url)
    login = {"Authorization": aiohttp.encode_basic_auth(base.user or "guest", base.password or "guest")}
    url = URL(f"{str(base.with_user(None)).rstrip('/')}/api/{what}", encoded=True)
    timeout = aiohttp.ClientTimeout(total=CHECK_TIMEOUT)
    async with session.get(url, headers=login, timeout=timeout, raise_for_status=True) as response:
        return msgspec.json.decode(await response.read(), type=kind)


def _check_node(node: _Node) -> Finding:
    subject = Subject(Area.BROKER, node.name)
    if not node.running:
        return subject.error("The node is not running", "Start it. Its log says why it stopped")
    if node.partitions:
        message = f"A network partition separates the node from {', '.join(node.partitions)}"
        return subject.error(message, "Fix the network, then restart the nodes of the smaller side")
    is_known = isinstance(node.disk_free, int | float)
    free = f", {node.disk_free / _GIBIBYTE:,.1f} GiB are free" if is_known else ""
    if node.disk_free_alarm:
        message = f"The node's disk is nearly full{free}: RabbitMQ accepts no messages"
        remedy = "Free space on its disk, or enlarge it. Accepted notifications wait in PostgreSQL until then"
        return subject.error(message, remedy)
    if node.mem_alarm:
        return subject.error(
            "The node is short of memory: RabbitMQ accepts no messages", "Give it more memory"
        )
    return subject.ok(f"The node runs{free}")


def _check_policies(queues: Iterable[_Queue], layout: Layout) -> Iterable[Finding]:
    found: Mapping[tuple[str, str], list[str]] = defaultdict(list)
    for queue in queues:
        definition = queue.effective_policy_definition
        for key in definition if isinstance(definition, dict) else ():
            # RabbitMQ applies the lower limit, which may be the queue's own.
            is_higher = key == "max-length" and definition[key] >= layout.max_length(queue.name)
            if key in {*_EXPIRY_POLICIES, *_LIMITS} and not is_higher:
                found[queue.operator_policy or queue.policy or "?", key].append(queue.name)
    for (policy, key), names in found.items():
        subject = Subject(Area.BROKER, f"policy {policy}")
        others = f" and {len(names) - 1} more" if len(names) > 1 else ""
        message = f"It sets {key} on {min(names)}{others}"
        remedy = (
            "Change its pattern so that it does not match Tidings queues, which declare everything they need"
        )
        if key in _EXPIRY_POLICIES:
            yield subject.error(f"{message}: notifications are lost, or fail before their time", remedy)
        else:
            yield subject.warning(f"{message}: these queues accept fewer messages", remedy)


def check_queue_replicas(
    running: Sequence[str], members: Mapping[str, Sequence[str]], *, vhost: str
) -> Iterable[Finding]:
    """A finding for each running node that should have copies of queues but has none.

    A node that replaces another gets no copies of existing queues automatically. `members` lists the nodes of
    each queue, whether they run or not. Source:
    https://www.rabbitmq.com/docs/quorum-queues#replica-management
    """
    lacking: defaultdict[str, list[str]] = defaultdict(list)
    held = Counter(node for nodes in members.values() for node in nodes)
    for queue, nodes in members.items():
        # The emptiest nodes first: a replacement has no copies at all.
        others = sorted(set(running) - set(nodes), key=lambda node: (held[node], node))
        missing = min(FULL, len(running)) - len(set(nodes) & set(running))
        for node in others[: max(0, missing)] if nodes else ():
            lacking[node].append(queue)
    for node, queues in lacking.items():
        named = f"{min(queues)} and {len(queues) - 1} more queues" if len(queues) > 1 else queues[0]
        message = f"This node has no copy of {named}. If another node fails, these queues may stop"
        grow = f"rabbitmq-queues grow {node} all --vhost-pattern '^{re.escape(vhost)}$'"
        remedy = f"Run `{grow}`, then `rabbitmq-queues rebalance quorum`"
        yield Subject(Area.BROKER, f"copies on {node}").error(message, remedy)
