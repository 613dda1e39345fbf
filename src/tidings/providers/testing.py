"""Finds the usual mistakes in a provider. It needs no server and no network."""

from collections.abc import Iterator
from dataclasses import replace
from http import HTTPStatus
from typing import Any, Final
from urllib.parse import urlencode

from tidings.providers.base import Provider
from tidings.providers.checks import check_outcome, check_receipt, check_request
from tidings.providers.http import Request, Response
from tidings.providers.messages import Chat, Email, Sms
from tidings.providers.results import Accepted, Receipt, Rejected

__all__ = ["find_faults"]

_WEB_PAGE: Final = b"<html>Please sign in</html>"
_OTHER_ID: Final = "01990c3e-0000-7000-8000-000000000000"
_PROXY_STATUSES: Final = (302, 401, 403, 404, 429, 500, 503, 504)
_UNKNOWN_STATUSES: Final = frozenset({HTTPStatus.OK, HTTPStatus.GATEWAY_TIMEOUT})
_FINAL_CAUSES: Final = frozenset({"recipient", "gone", "content"})


def find_faults[Message: (Email, Sms, Chat)](
    provider: Provider[Message], message: Message, accepted: Response, webhook: Request | None = None
) -> list[str]:
    """One sentence for each rule that the provider breaks. Its exceptions on your own examples are passed on.

    Record `accepted`, the response to `message`, from the real service. Do the same for `webhook`, a request
    that reports on that message. If its signature expires, sign it in the test. If your provider calls
    `mime()`, give the `Email` a recorded one: `mime=lambda **_: recorded`.

    These are the rules:

    - An email or SMS provider has a `url`, and all its requests are valid.
    - `outcome` accepts your response, but none of the error pages and sign-in pages of proxies. These do not
      fail the message permanently, and a 200 or a 504 stays unknown.
    - `is_authentic` accepts your webhook, and rejects a request without credentials, or with wrong ones.
    - A receipt identifies the message by a value that the request contains. It has `to` where Tidings needs
      it, and its own `event_id`, which stays the same if the report is repeated.
    """
    request = provider.request(message)
    if isinstance(request, Rejected):
        return [f"`request` rejects the message: {request.detail or request.cause}"]
    check_request(request)
    faults = list(_find_faults_of_responses(provider, message, accepted))
    if _lacks_url(provider, message):
        faults.append("The class lacks the setting `url`, so its service would not start")
    if (login := provider.login()) is not None:
        check_request(login)
    if (check := provider.check()) is not None:
        check_request(check[0])
    if webhook is not None:
        faults += _find_faults_of_authentication(provider, webhook)
        faults += _find_faults_of_receipts(provider, message, webhook)
    return faults


def _lacks_url(provider: object, message: object) -> bool:
    return isinstance(message, Email | Sms) and not hasattr(provider, "url")


def _find_faults_of_responses[Message: (Email, Sms, Chat)](
    provider: Provider[Message], message: Message, accepted: Response
) -> Iterator[str]:
    if not isinstance(check_outcome(provider.outcome(accepted, message)), Accepted):
        yield "`outcome` does not accept the recorded success"
    for response in _list_proxy_responses(accepted):
        shown = f"A proxy's {response.status:d} with {'a web page' if response.body else 'no body'}"
        try:
            outcome = check_outcome(provider.outcome(response, message))
        except Exception as error:  # noqa: BLE001 - the fault to find
            yield f"{shown} raises {type(error).__name__} in `outcome`. Return None"
            continue
        if isinstance(outcome, Accepted):
            yield f"{shown} counts as sent. Accept only the provider's own response"
        elif isinstance(outcome, Rejected) and response.status in _UNKNOWN_STATUSES:
            yield f"{shown} counts as not sent, although its outcome is unknown. Return None"
        elif isinstance(outcome, Rejected) and outcome.cause in _FINAL_CAUSES:
            yield f"{shown} fails the message permanently. Return None"


def _list_proxy_responses(accepted: Response) -> list[Response]:
    errors = [Response(status, body=body) for status in _PROXY_STATUSES for body in (b"", _WEB_PAGE)]
    if accepted.status == HTTPStatus.OK and b"<html" in accepted.body.lower():
        return errors  # a proxy's page looks like the provider's own
    return [Response(HTTPStatus.OK, body=_WEB_PAGE), *errors]


def _find_faults_of_authentication(provider: Provider[Any], webhook: Request) -> Iterator[str]:
    if provider.is_authentic(webhook) is not True:
        yield "`is_authentic` does not return True for the recorded webhook"
    url = webhook.url.partition("?")[0]
    wrong_url = f"{url}?{urlencode(dict.fromkeys(webhook.query, 'wrong'))}"
    if _is_authentic(provider, Request(url, json={})):
        yield "`is_authentic` accepts a request without credentials"
    elif _is_authentic(provider, Request(wrong_url, dict.fromkeys(webhook.headers, "wrong"), json={})):
        yield "`is_authentic` accepts a request with wrong credentials"


def _is_authentic(provider: Provider[Any], request: Request) -> bool:
    try:
        return provider.is_authentic(request) is True
    except Exception:  # noqa: BLE001 - Tidings rejects the request
        return False


def _find_faults_of_receipts[Message: (Email, Sms, Chat)](
    provider: Provider[Message], message: Message, webhook: Request
) -> Iterator[str]:
    receipts = _read_receipts(provider, webhook)
    event_ids = [receipt.event_id for receipt in receipts]
    if event_ids != [receipt.event_id for receipt in _read_receipts(provider, webhook)]:
        yield "A repeated report gets a new `event_id`, so it would count twice"
    if len(set(event_ids)) < len(event_ids):
        yield "Two reports have the same `event_id`, so the second would be ignored"
    if any(_lacks_recipient(message, receipt) for receipt in receipts):
        yield "A receipt has no `to`, so a bounce would not suppress its address"
    if any(_has_message_id(message, receipt) for receipt in receipts):
        return
    if message.id not in {receipt.id for receipt in receipts}:
        yield "No receipt has the `id` of the message, or the `message_id` of its `mime`"
    # The request may encode the id, so this looks for a change instead of the id itself.
    elif _write_request(provider, message) == _write_request(provider, replace(message, id=_OTHER_ID)):
        yield "The request lacks the `id` of the message, so no webhook can return it"


def _lacks_recipient(message: object, receipt: Receipt) -> bool:
    """Each report on an email needs `to`, which also tells its recipient from a copy."""
    return not receipt.to and (isinstance(message, Email) or receipt.kind == "hard_bounce")


def _has_message_id(message: object, receipt: Receipt) -> bool:
    """Whether the receipt identifies an email by the header `Message-ID`."""
    if not (isinstance(message, Email) and receipt.message_id):
        return False
    try:
        return f"<{receipt.message_id.strip('<>')}>".encode() in message.mime()
    except NotImplementedError:  # a provider that does not use `mime` writes its own header
        return False


def _write_request(provider: Provider[Any], message: object) -> object:
    """The parts of the request, in a form that can be compared."""
    request = check_request(provider.request(message))
    return request.url, request.headers, request.body


def _read_receipts(provider: Provider[Any], webhook: Request) -> list[Receipt]:
    return [check_receipt(receipt) for receipt in provider.receipts(webhook) or ()]
