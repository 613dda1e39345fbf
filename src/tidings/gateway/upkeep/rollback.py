"""Counts the stored and waiting things that the previous release cannot handle."""

from datetime import timedelta
from typing import Final

from tidings.kit.ids import first_id_at, now
from tidings.kit.postgres.urls import connected

RECENT: Final = timedelta(days=3)
"""Copies of sent emails are only searched in this time, because no index finds them."""

_OBSTACLES: Final = {
    "merged users": (
        """select count(*) from merges m
        where not exists (select from erasures where user_id = m.user_id::uuid)""",
        "Their waiting notifications and schedules fail, and exports and erasures miss their history",
    ),
    "unfinished broadcasts with `skip_one_off`": (
        "select count(*) from broadcasts where skip_one_off and finished_at is null",
        "They also go to one-off recipients. Wait until they are finished, or stop them",
    ),
    "running replay jobs with `to_current_address`": (
        "select count(*) from replay_jobs where to_current_address and state = 'running'",
        "They send to the old addresses. Wait until they are finished, or stop them",
    ),
    "drafts of broadcasts": (
        "select count(*) from broadcast_drafts where broadcast_id is null and form_values is not null",
        "They cannot be opened until the next upgrade. Send them, or copy their texts",
    ),
    "unfinished broadcasts from drafts": (
        """select count(*) from broadcasts
        where finished_at is null and id in (select broadcast_id from broadcast_drafts)""",
        "Texts in Markdown cannot be sent. Wait until the broadcasts are finished, or stop them",
    ),
    "waiting fallbacks and schedules with `unless: reached`": (
        """select (select count(*) from notifications
            where status = 'scheduled' and fallback_unless = 'reached')
        + (select count(*) from schedules where notification #>> '{fallback,unless}' = 'reached')""",
        "The previous release cannot read them. Wait for the fallbacks, and delete the schedules",
    ),
    "waiting notifications with a `replace_key`": (
        """select count(*) from notifications where replace_key is not null
            and status in ('accepted', 'scheduled', 'queued', 'retrying', 'parked')""",
        "They are sent, but requests with the key are rejected. You can only cancel them in other ways",
    ),
    "API keys that were changed within the last hour": (
        """select count(distinct subject) from audit_log
        where action = 'api_key.changed' and id >= $1 and at > now() - interval '1 hour'""",
        "Their tokens get removed scopes back. Wait for an hour, or rotate the keys without overlap",
    ),
    "schedules and unfinished broadcasts with `android_channel`": (
        """select count(*) from (
            select notification from schedules
            union all select request -> 'notification' from broadcasts where finished_at is null
        ) as stored where notification #> '{content,push,manner}' ? 'android_channel'""",
        "They cannot be read. Delete the schedules, and wait until the broadcasts are finished",
    ),
}
"""For each kind of thing, its count and the advice. `$1` is the first id of the `RECENT` time."""

ONLY_BEFORE_1_0: Final = "Only for builds before 1.0"
_OBSTACLES_BEFORE_1_0: Final = {
    "API keys with `smtp_confidential`": (
        """select count(*) from api_keys
        where smtp_confidential and revoked_at is null and coalesce(expires_at > now(), true)""",
        "Their emails become readable. Revoke the keys, or stop the SMTP intake",
    ),
    "closed digests that are not finished": (
        """select count(*) from (select digest_id from digest_changes union select id from notifications
        where status in ('accepted', 'scheduled', 'queued', 'retrying', 'parked') and message ? 'of_events'
        ) as digests""",
        "Their events can be lost, or their fallbacks sent needlessly. Wait until they are finished",
    ),
    "emails whose copies (cc, bcc) may still be sent apart": (
        """select count(*) from (
            select id from notifications where status in ('queued', 'retrying', 'parked')
                and channel = 'email' and (message #> '{email,cc,0}' is not null
                    or message #> '{email,bcc,0}' is not null)
            union select notification_id from events
            where notification_id >= $1 and target ~ '^b?cc\\[' group by notification_id, target
            having not bool_or(status in ('sent', 'failed'))
        ) as emails""",
        "A copy can be lost, or get the main recipient's links. Wait until they are sent",
    ),
    "callback endpoints with more than two valid secrets": (
        "select count(*) from callback_endpoints where older_secrets <> '{}' and old_secret_until > now()",
        "Only the newest two will sign. Give their receivers the newest secret",
    ),
}


async def find_obstacles(url: str) -> list[str]:
    """List the stored data that prevents a rollback, because the previous release cannot handle it.

    Each line names one kind of data, its count and what to do.
    """
    older = {f"{ONLY_BEFORE_1_0}: {name}": one for name, one in _OBSTACLES_BEFORE_1_0.items()}
    lines = []
    async with connected(url, writable=False, server_settings={"search_path": "gateway"}) as connection:
        for name, (query, advice) in (_OBSTACLES | older).items():
            arguments = [first_id_at(now() - RECENT)] if "$1" in query else []
            if count := await connection.fetchval(query, *arguments):
                lines.append(f"{name}: {count:,}. {advice}.")
    return lines
