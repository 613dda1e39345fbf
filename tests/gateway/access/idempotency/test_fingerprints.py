"""Fingerprints of writes, which are equal for repeated requests."""

import json
import random
from typing import Any

from hypothesis import given, settings
from hypothesis import strategies as st

from tidings.gateway.access.idempotency.rules import fingerprint_of_write

values = st.recursive(
    st.none()
    | st.booleans()
    | st.integers(-(2**53), 2**53)
    | st.floats(allow_nan=False, allow_infinity=False)
    | st.text(st.characters(codec="utf-8")),
    lambda inner: (
        st.lists(inner, max_size=4) | st.dictionaries(st.text("abc", max_size=3), inner, max_size=4)
    ),
)
parts = st.tuples(
    st.sampled_from(["POST", "PUT", "PATCH", "DELETE"]), st.binary(), st.binary(), st.binary(max_size=20)
)


def shuffled(value: Any, order: random.Random) -> Any:
    """The same value with the fields of each object in another order."""
    if isinstance(value, list):
        return [shuffled(item, order) for item in value]
    if not isinstance(value, dict):
        return value
    names = list(value)
    order.shuffle(names)
    return {name: shuffled(value[name], order) for name in names}


def of_json(value: object, **options: Any) -> bytes:
    """The fingerprint of a write with this body."""
    return fingerprint_of_write("POST", b"/v1/users", b"", json.dumps(value, **options).encode())


@given(value=values, order=st.randoms(use_true_random=False), indent=st.sampled_from([None, 0, 2]))
def test_equivalent_json_has_the_same_fingerprint(
    value: Any,
    order: random.Random,
    indent: int | None,
) -> None:
    """White space, escapes and the order of fields make no difference."""
    spread = of_json(shuffled(value, order), indent=indent, ensure_ascii=False)
    assert of_json(value) == spread


@settings(max_examples=50)
@given(one=values, other=values)
def test_different_values_have_different_fingerprints(one: Any, other: Any) -> None:
    """Bodies are only equal if all values are, including their types."""
    same = json.dumps(one, sort_keys=True) == json.dumps(other, sort_keys=True)
    assert (of_json(one) == of_json(other)) == same


@given(one=parts, other=parts)
def test_parts_of_a_request_are_separate(
    one: tuple[str, bytes, bytes, bytes], other: tuple[str, bytes, bytes, bytes]
) -> None:
    """Moving bytes from the path to the query or the body results in another request."""
    method, path, query, body = one
    moved = (method, path + query, b"", body)
    assert (fingerprint_of_write(*one) == fingerprint_of_write(*moved)) == (query == b"")
    if one[:3] != other[:3]:
        assert fingerprint_of_write(*one) != fingerprint_of_write(*other)


@given(body=st.binary())
def test_fingerprint_of_any_bytes(body: bytes) -> None:
    """A body that is not JSON is compared byte by byte."""
    first, again = [fingerprint_of_write("POST", b"/x", b"", sent) for sent in (body, bytes(body))]
    assert first == again
