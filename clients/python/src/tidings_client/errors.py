"""The two ways in which a call can fail: it is refused, or nobody can take it at present."""

import msgspec


class Fault(msgspec.Struct, frozen=True):
    """One thing that is wrong in a request. `field` is a JSONPath such as `$.variables.name`."""

    field: str
    message: str


class Problem(msgspec.Struct, frozen=True, kw_only=True):
    """Why a call failed. `status` is that of HTTP, 0 without an answer. `correlation_id` finds it in logs."""

    code: str
    detail: str
    status: int = 0
    errors: list[Fault] = []
    correlation_id: str | None = None
    limit: str | None = None
    """For `rate_limited`, the name of the limit that is used up."""


class TidingsError(Exception):
    """A call failed. Programs read `code`, which is stable; `errors` names each field at fault."""

    def __init__(self, problem: Problem, retry_after: float | None = None) -> None:
        # All of it, so that a task queue can pickle the error.
        super().__init__(problem, retry_after)
        self.problem = problem
        self.retry_after = retry_after
        """Seconds until another try is worth it, where the gateway said so."""

    def __str__(self) -> str:
        return f"{self.problem.detail} ({self.problem.code})"

    @property
    def code(self) -> str:
        """Why, in a word."""
        return self.problem.code

    @property
    def errors(self) -> list[Fault]:
        """Each field at fault."""
        return self.problem.errors

    @property
    def correlation_id(self) -> str | None:
        """What finds the request in the gateway's logs."""
        return self.problem.correlation_id


class Refused(TidingsError):
    """The same call would be refused again."""


class Unavailable(TidingsError):
    """There was no answer in time, or the gateway cannot do it now. What was sent may have been taken.

    With a `request_id` of your own it is safe to send it again.
    """


def invalid(message: str) -> Refused:
    """The error for a request that the client does not send."""
    return Refused(Problem(code="invalid_request", detail=message))


def invalid_field(field: str, message: str, code: str = "invalid_request") -> Refused:
    """An error about one field, as the gateway would report it."""
    return Refused(
        Problem(code=code, status=422, detail=f"{field}: {message}", errors=[Fault(field, message)])
    )


def missing_category() -> Refused:
    """The gateway's error for content without a category, for code that does not call the gateway."""
    message = (
        "Name a `category`, which decides whether users can turn this off. They always get `security` "
        "(password resets, sign-in codes) and `transactional` (receipts, orders). They can turn off "
        "`general` (comments, reminders) and `marketing` (newsletters, offers). You can also name a category "
        "of your own"
    )
    return invalid_field("$.category", message, "missing_category")
