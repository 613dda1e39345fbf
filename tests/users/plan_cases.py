"""Requests about a few users among many, and the rows of these users."""

from collections.abc import Sequence
from dataclasses import dataclass
from uuid import UUID

FILL = """
    create temporary table new on commit drop as
    select lpad(to_hex(n), 32, '0')::uuid as id, 'user-' || n as name, n || '@example.com' as email,
        lpad(to_hex(n + 1), 32, '0')::uuid as guest_id, sha256(int4send(n)) as digest, n
    from generate_series({first}, {last}, 2) as n;

    insert into users (id, external_id, email, confirmations, former_addresses)
    select id, name, email, jsonb_build_object(email, now()), array['former-' || email] from new;
    insert into users (id, email, origin) select guest_id, 'guest-' || email, 'send' from new;
    insert into push_tokens (id, user_id, provider, token, token_sha256)
    select id, id, 'fcm', name, digest from new;
    insert into followers select name, id from new;
    insert into mutes select id, 'other', '', '' from new;
    insert into audience_members select number, new.id from new, audiences where audiences.id = 'all';
    insert into opt_outs (subject, channel, category, narrowed_from)
    select uuid_send(id), 'push', 'general', case when n < 200 then '' end from new;
    insert into suppressions (id, email, reason, source, created_at)
    select id, 'gone-' || email, case when n % 4 = 0 then 'complaint' else 'hard_bounce' end, 'api', now()
    from new;
    insert into erased_addresses select digest from new;
    insert into moves (user_id) select id from new;
    insert into replies (id, phone, provider, received_at, sharer_ids)
    select id, '+' || n, 'twilio', now(), array[guest_id] from new;
"""
"""Stores an account for each even number, with a row in each table that grows, and a guest after it."""
ANALYSE = """
    analyze users, push_tokens, followers, mutes, audiences, audience_members, opt_outs, suppressions,
        erased_addresses, moves, replies
"""

AUDIENCES = {
    "all": {"category": "general"},
    "few": {"category": "general"},
    "with-device": {"filter": {"field": "has", "is": "push"}},
    "unlisted": {"filter": {"not": {"field": "audience", "is": "all"}}},
    "either": {"filter": {"field": "audience", "in": ["all", "few"]}},
    "one-off": {"filter": {"field": "one_off", "is": True}},
}


@dataclass(frozen=True)
class Call:
    """A request. A text as its `body` is a CSV file."""

    method: str
    path: str
    body: object = None


def calls_about(numbers: Sequence[int]) -> dict[str, Call]:
    """Requests about the accounts with these numbers, by name."""
    ids = [str(UUID(int=number)) for number in numbers]
    names = [f"user-{number}" for number in numbers]
    new = [f"new-{number}@example.com" for number in numbers]
    user = f"/users/{names[0]}"
    mutes = [{"topic": name} for name in names]
    page = {"channel": "email", "limit": 100}
    recipients = [{"to": to, "actor": "test"} for to in [*({"external_id": name} for name in names), *new]]
    account = {"external_id": "account", "email": "typo@example.com", "confirmed": False}
    opt_out = {"marketing": {"email": False}}
    moved = [f"{name},{address},yes" for name, address in zip(names[:10], new, strict=False)]
    leaving = [f"left-{address},yes" for address in new]
    return {
        "follow": Call("POST", "/topics/a/followers", {"add": names}),
        "participants": Call("POST", "/participants", {"topic": "a", "actor": names[0]}),
        "followers": Call("GET", "/topics/a/followers?limit=200"),
        "topics": Call("GET", f"{user}/topics"),
        "leave topic": Call("DELETE", f"{user}/topics?topic=a"),
        "unfollow": Call("POST", "/topics/a/followers", {"remove": names}),
        "mute": Call("POST", f"{user}/mutes", {"add": mutes, "remove": mutes}),
        "mutes": Call("GET", f"{user}/mutes"),
        "members": Call("POST", "/audiences/few/members", {"add": names, "remove": names}),
        "receivers": Call("POST", f"/broadcast-receivers/{UUID(int=1)}", {"add": ids, "remove": ids}),
        **{f"slice of {name}": Call("POST", f"/audience-slices/{name}", page) for name in AUDIENCES},
        "details": Call("POST", "/contacts/details", {"user_ids": ids[:5]}),
        "contacts": Call("POST", "/contacts", {"user_ids": ids}),
        "reachable": Call(
            "POST", "/reachable-users", {"user_ids": ids, "channel": "email", "category": "security"}
        ),
        "leavers": Call(
            "POST",
            "/reachable-users",
            {"user_ids": ids, "channel": "push", "category": "marketing", "audience": "either"},
        ),
        "new category": Call("PUT", "/categories/news", {"name": "News"}),
        "suppress": Call("POST", "/suppressions", {"token": "token", "reason": "manual"}),
        "check": Call("POST", "/suppressions/check", {"emails": new}),
        "recipients": Call("POST", "/recipients", {"recipients": recipients}),
        "guests": Call("POST", "/recipients/guests", {"user_ids": ids}),
        "owner of an address": Call("POST", "/recipients/owner", {"address": "nobody@example.com"}),
        "owner of a number": Call("POST", "/recipients/owner", {"address": "+4915123456789"}),
        "owners": Call(
            "POST",
            "/recipients/owners",
            {
                "recipients": [
                    {"to": {"email": one, "phone": "+4915123456789"}, "actor": "test"} for one in new
                ]
            },
        ),
        "export": Call("GET", f"{user}/export"),
        "unsubscribe": Call("POST", "/audiences/few/unsubscribe", {"to": new[0]}),
        "subscribe": Call("POST", "/audiences/few/subscribe", {"to": new[0]}),
        "sign up": Call("POST", "/users/identify", account),
        "switch off": Call("PATCH", "/users/account/preferences", {"email": False}),
        "opt out": Call("PATCH", "/users/account/preferences?by=recipient", {"categories": opt_out}),
        "correct": Call("POST", "/users/identify", account | {"email": "right@example.com"}),
        "switch on": Call("PATCH", "/users/account/preferences", {"email": True}),
        "confirm": Call("POST", "/users/identify", account | {"email": new[0], "confirmed": True}),
        "merge": Call("POST", f"{user}/merge", {"from": account["external_id"]}),
        "confirm all": Call("POST", "/users/confirm", {"limit": 100}),
        "import accounts": Call("POST", "/users/import", "\n".join(["external_id,email,confirmed", *moved])),
        "import opt-outs": Call("POST", "/users/import", "\n".join(["email,unsubscribed", *leaving])),
        "import suppressions": Call("POST", "/suppressions/import?reason=manual", "\n".join(["email", *new])),
    }
