"""Warnings about a version that protects its recipients less than the version that it replaces.

No variable becomes secret because of its name. That would delete values that someone needs, and miss those
in other languages.
"""

from collections.abc import Iterator
from typing import Final

from tidings.contracts.codes import WhenAmbiguous
from tidings.contracts.contents import RenderWarning
from tidings.contracts.expiry import ExpiresAfter
from tidings.contracts.templates import ALWAYS_REQUIRED, GENERAL_CATEGORY, TemplateContent
from tidings.rendering.schemas.marks import dotted, is_within, write_only_marks

MAX_NAMED: Final = 10

_RISK_OF_DUPLICATES: Final = {
    WhenAmbiguous.GIVE_UP: 0,
    WhenAmbiguous.WAIT: 1,
    WhenAmbiguous.RETRY: 2,
    WhenAmbiguous.FAIL_OVER: 2,
}


def lost_protection(old: TemplateContent, new: TemplateContent) -> list[RenderWarning]:
    """Warnings about each protection that `old` has and `new` lacks."""
    losses = {
        "$.category": _describe_category_change(old.category, new.category),
        "$.schema": _describe_lost_secrets(old, new),
        "$.when_ambiguous": _when_ambiguous(old.when_ambiguous, new.when_ambiguous),
        "$.expires_after": _describe_relaxed_expiry(old.expires_after, new.expires_after),
        "$.fallback": _describe_lost_fallback(old, new),
    }
    return [
        RenderWarning(code="less_protection", field=field, message=message)
        for field, messages in losses.items()
        for message in messages
    ]


def _describe_category_change(old: str | None, new: str | None) -> Iterator[str]:
    if old in {new, GENERAL_CATEGORY} or (old, new) == ("transactional", "security"):
        return
    if (old, new) == ("security", "transactional"):
        effect = "a complaint about another email can stop it"
    elif old in ALWAYS_REQUIRED:
        effect = f"users who have unsubscribed do not get it, unless you have made `{new}` required"
    else:
        effect = f"the users' choices and your settings for `{old}` no longer apply to it"
    yield f"the category changes from `{old}` to `{new}`, so {effect}. To keep it, set `category: {old}`"


def _describe_lost_secrets(old: TemplateContent, new: TemplateContent) -> Iterator[str]:
    """Secrets count even if the text no longer shows them, because requests may still contain them."""
    before = [path for path, is_secret in write_only_marks(old.schema).items() if is_secret]
    after = {path for path, is_secret in write_only_marks(new.schema).items() if is_secret}
    lost = [path for path in before if path not in after and not is_within(path, after)]
    for path in lost[:MAX_NAMED]:
        yield (
            f"`{dotted(path) or 'variables'}` is no longer secret. If requests contain it, API keys with "
            "`content:read` see its value. To keep it secret, give it `writeOnly: true` in the schema"
        )


def _when_ambiguous(old: WhenAmbiguous, new: WhenAmbiguous) -> Iterator[str]:
    if _RISK_OF_DUPLICATES[new] > _RISK_OF_DUPLICATES[old]:
        effect = "is more likely to arrive twice"
    elif old is WhenAmbiguous.FAIL_OVER and new is not old:
        effect = "is no longer sent through the next provider immediately"
    else:
        return
    yield (
        f"`when_ambiguous` changes from `{old}` to `{new}`, so a message whose outcome is unknown {effect}. "
        f"To keep it, set `when_ambiguous: {old}`"
    )


def _describe_relaxed_expiry(old: ExpiresAfter | None, new: ExpiresAfter | None) -> Iterator[str]:
    if old is None:
        return
    if new is None:
        change = "is removed"
    elif _is_longer(old, new):
        change = "is longer"
    else:
        return
    [(unit, amount)] = old.amounts.items()
    yield (
        f"the expiry {change}, so a notification can arrive when it is no longer useful. "
        f"To keep it, set `expires_after: {{{unit}: {amount}}}`"
    )


def _is_longer(old: ExpiresAfter, new: ExpiresAfter) -> bool:
    """Whether an expiry is certainly longer. A fixed time cannot be compared with a variable."""
    if old.variable != new.variable:
        return False
    same_value = {old.variable: 1} if old.variable else {}
    try:
        return new.lifetime(same_value) > old.lifetime(same_value)
    except ValueError:  # the dry run of a push compares files that nothing has checked
        return False


def _describe_lost_fallback(old: TemplateContent, new: TemplateContent) -> Iterator[str]:
    if old.fallback and not new.fallback and old.fallback.channel not in new.channels:
        yield (
            f"the fallback to {old.fallback.channel} is removed, so users whom the first channels do not "
            "reach get nothing. To keep it, set `fallback` again"
        )
