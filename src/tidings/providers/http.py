"""Requests and responses, as providers describe and read them."""

from collections.abc import Iterator, Mapping, Sequence
from functools import cached_property
from typing import Any, Literal
from urllib.parse import parse_qsl, urlencode, urlsplit

import msgspec
from multidict import CIMultiDict

from tidings.kit.formats.surrogates import replace_lone_surrogates


class _HttpMessage:
    """The parts that requests and responses share."""

    def __init__(self, headers: Mapping[str, str] | None, body: bytes, json: object) -> None:
        if not isinstance(body, bytes):
            raise TypeError("`body` must be bytes. Pass other values as `json`")
        self.headers: CIMultiDict[str] = CIMultiDict(headers or {})
        self.body = body
        if json is not None:
            self.headers.setdefault("Content-Type", "application/json")
            self.body = msgspec.json.encode(json)

    @property
    def text(self) -> str:
        """The body as text."""
        return self.body.decode(errors="replace")

    @cached_property
    def json(self) -> Any:  # noqa: ANN401 - any JSON
        """The object or the list in the body. For any other body, such as a web page, an empty object."""
        try:
            value = msgspec.json.decode(replace_lone_surrogates(self.body))
        except msgspec.DecodeError, UnicodeDecodeError, RecursionError:
            return {}
        return value if isinstance(value, dict | list) else {}


class Request(_HttpMessage):
    """A request to the provider, or from its webhook.

    Give it one of `body`, `json` and `form`. In `json`, bytes become base64. In `form`, a field with None is
    left out, and one with a list is repeated. Both set `Content-Type`, unless `headers` contains it. The
    names of `headers` can have any case.

    The `url` is sent unchanged, so encode the values in it. Tidings adds its `User-Agent`, applies the time
    limit, and follows no redirect. In a webhook, `url` is the public address with its query, and `body`
    contains the bytes over which you verify a signature.
    """

    def __init__(
        self,
        url: str,
        headers: Mapping[str, str] | None = None,
        *,
        body: bytes = b"",
        json: object = None,
        form: Mapping[str, str | int | Sequence[str] | None] | None = None,
        method: Literal["GET", "POST", "PUT"] = "POST",
    ) -> None:
        super().__init__(headers, body, json)
        self.url = url
        self.method = method
        if form is not None:
            self.headers.setdefault("Content-Type", "application/x-www-form-urlencoded")
            self.body = urlencode(list(_list_fields(form))).encode()

    @property
    def query(self) -> Mapping[str, str]:
        """The parameters in the URL."""
        return dict(parse_qsl(urlsplit(self.url).query, keep_blank_values=True))

    @property
    def form(self) -> Mapping[str, str]:
        """The fields of a URL-encoded body."""
        return dict(parse_qsl(self.text, keep_blank_values=True))


class Response(_HttpMessage):
    """A response from the provider, or from a proxy in front of it. A long body is cut after 64 KiB."""

    def __init__(
        self, status: int, headers: Mapping[str, str] | None = None, *, body: bytes = b"", json: object = None
    ) -> None:
        super().__init__(headers, body, json)
        self.status = status


def _list_fields(form: Mapping[str, object]) -> Iterator[tuple[str, str]]:
    for name, values in form.items():
        for value in values if isinstance(values, list | tuple) else [values]:
            if isinstance(value, str | int) and not isinstance(value, bool):
                yield name, str(value)
            elif value is not None:  # APIs differ in how they write all other values
                raise TypeError(f"The field {name!r} of a `form` must be a text, a whole number or a list")
