"""What the export of a user's data leaves out for a caller. The file and the console say the same."""

from collections.abc import Callable

from tidings.contracts.scopes import Scope


def list_omissions(may: Callable[[str], bool], *, sandbox: bool) -> list[str]:
    """Sentences on what is left out, and who can export it. `may` says whether the caller has a scope."""
    omissions = []
    if sandbox:
        omissions.append("Replies, and everything that live keys have sent. A live API key can export them.")
    if not may(Scope.NOTIFICATIONS_READ):
        scopes = "scope `notifications:read`"
        if not may(Scope.CONTENT_READ):
            scopes = "scopes `notifications:read` and `content:read`"
        omissions.append(
            "Notifications, schedules, broadcasts and inbox messages. An admin can export them, "
            f"and so can anyone with the {scopes}."
        )
    elif not may(Scope.CONTENT_READ):
        omissions.append(
            "The texts and variables that others have sent, and their subjects in the category `security`. "
            "Dots replace them. An admin can export them, and so can anyone with the scope `content:read`."
        )
    omissions.append(
        "Secret values, such as one-time codes, and confidential content. No one can export them."
    )
    return omissions
