"""SMTP replies (RFC 5321, RFC 3463): 4xx if the program should try again, otherwise 5xx with what to do."""

from http import HTTPStatus
from textwrap import wrap

from tidings.client.http import RemoteProblem, RemoteUnavailable
from tidings.intake.mime.parts import EmailTooLarge, UnreadableEmail
from tidings.kit.errors import Problem

_LINE_CHARS = 400
"""A reply line can have 512 bytes (RFC 5321, section 4.5.3.1.5)."""


class Rejected(Exception):
    """An email or a command that is rejected. `reply` is the complete SMTP reply."""

    def __init__(self, code: int, status: str, text: str) -> None:
        super().__init__(text)
        self.code = code
        self.reply = reply(code, status, text)


def reply(code: int, status: str, text: str) -> str:
    """An SMTP reply with its enhanced status code, on as many lines as necessary."""
    *others, last = wrap(text.encode("ascii", "replace").decode(), _LINE_CHARS) or [""]
    return "\r\n".join([*(f"{code}-{status} {line}" for line in others), f"{code} {status} {last}"])


def unreadable(error: UnreadableEmail) -> Rejected:
    """The reply to an email that cannot become a request."""
    if isinstance(error, EmailTooLarge):
        return Rejected(552, "5.3.4", str(error))
    return Rejected(550, "5.6.0", str(error))


def rejection(error: RemoteProblem) -> Rejected:
    """The reply to an email that the API rejects, and would reject again."""
    problem = error.problem
    match problem.status:
        case HTTPStatus.UNAUTHORIZED:
            text = f"{problem.detail}. Log in with another API key as the password"
            return Rejected(550, "5.7.8", text)
        case HTTPStatus.FORBIDDEN:
            return Rejected(550, "5.7.1", problem.detail)
        case HTTPStatus.REQUEST_ENTITY_TOO_LARGE:
            # The intake has checked the attachments. The API's other limits concern the texts.
            text = (
                "The text and the HTML are too large. They can have 2 MiB together, and 32 MiB for all "
                "recipients. Shorten them, or send the email to fewer recipients at a time"
            )
            return Rejected(552, "5.3.4", text)
        case _:
            return Rejected(550, "5.6.0", _without_paths(problem))


def later(error: RemoteUnavailable) -> Rejected:
    """The reply to an email that may be accepted later."""
    problem = error.problem
    if problem is not None and problem.status == HTTPStatus.TOO_MANY_REQUESTS:
        return Rejected(451, "4.7.1", problem.detail)
    return Rejected(451, "4.3.0", "Tidings cannot accept emails at the moment. Try again later")


def _without_paths(problem: Problem) -> str:
    """The errors without the names of fields, because the program does not know them."""
    return "; ".join(dict.fromkeys(fault.message for fault in problem.errors)) or problem.detail
