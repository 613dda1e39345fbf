"""The body of `POST /v1/notifications`, which the fast path and the framework read with the same code."""

import gc
import json
from collections.abc import Callable
from contextlib import suppress

from tidings.gateway.sending.accept.fingerprints import fingerprint_of
from tidings.gateway.sending.accept.reading import read_notification
from tidings.kit.errors import ProblemError
from tidings.kit.http.json_bodies import decode_json

# As in the services. Otherwise, a large input pays for one collection of all imported modules.
gc.freeze()


def _reading(**fields: object) -> Callable[[], None]:
    body = json.dumps({"user_id": "ada", "template_id": "welcome", **fields}).encode()

    def read() -> None:
        for _ in range(2):
            with suppress(ProblemError, ValueError):
                fingerprint_of(read_notification(decode_json(body)), "key")

    return read


SHAPES = {
    "small values": lambda scale: _reading(variables={"a": [[]] * 20_000 * scale}),
    "names": lambda scale: _reading(variables={f"a{n}": n for n in range(5_000 * scale)}),
    "exponents": lambda scale: _reading(variables={"a": [1e99] * 2_000 * scale}),
    "halves of emoji": lambda scale: _reading(variables={"a": "\ud83d" * 5_000 * scale}),
    "backslashes": lambda scale: _reading(variables={"a": "\\" * 100_000 * scale + "u0000"}),
    "commas": lambda scale: _reading(variables={"a": "," * 300_000 * scale}),
    "locale": lambda scale: _reading(locale="en" + "_variant" * 60_000 * scale),
    "locales of recipients": lambda scale: _reading(
        to=[{"external_id": "ada", "locale": "en" + "_variant" * 30 * scale}] * 500
    ),
    "time": lambda scale: _reading(send_at="2027-01-31T09:00:00." + "0" * 100_000 * scale + "x"),
    "base64": lambda scale: _reading(
        email={"attachments": [{"filename": "a", "content": "_w-a\n" * 20_000 * scale}]}
    ),
}
