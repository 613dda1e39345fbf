"""Reading JSON takes a time that grows only with its length."""

import json
from itertools import product
from time import thread_time

import msgspec
import pytest

from tidings.kit.http.json_bodies import MAX_EXPONENTS, MAX_VALUES, decode_json


@pytest.mark.parametrize(
    "text", ["1e300", "-1.5E+290", "1e-300", "0.1", "12345678901234567890", '"1e300"', "0"]
)
def test_numbers_in_long_bodies_are_read_correctly(text):
    """Long bodies give the same values as short ones."""
    many = [text] * 1_000
    assert decode_json(f"[{','.join(many)}]".encode()) == [*map(msgspec.json.decode, many)]


def test_large_numbers_are_read_quickly():
    """A number near the maximum takes about as long as any other, not two hundred times as long."""
    assert _seconds(b"1e300") < 20 * _seconds(b"1.5e1")


@pytest.mark.parametrize(
    ("body", "words"),
    [
        (b"[" + b"1e300," * (MAX_EXPONENTS + 1) + b"1]", "More than 1,000 numbers"),
        (b"[" + b"{}," * MAX_VALUES + b"{}]", "more than 250,000 values"),
        (b"[" + b'"\\\\",' * MAX_VALUES + b"1]", "more than 250,000 values"),
        (b"[" + b'"\\"",' * MAX_VALUES + b"1]", "more than 250,000 values"),
        (b'["\\ud83d", "\0\0"]', "malformed"),
        (b"[" + b"1," * 1_000 + b"1e400]", "Number out of range"),
        (b"[" + b"1," * 1_000 + b"1", "truncated"),
    ],
    ids=["fractions", "values", "backslashes", "quotes", "control characters", "out of range", "cut off"],
)
def test_json_beyond_limits_is_rejected(body, words):
    """The error says which limit was exceeded."""
    with pytest.raises(msgspec.DecodeError, match=words):
        decode_json(body)


def test_prices_beside_ids():
    """The ids of a batch can look like `1e100`. Its prices are still read."""
    values = [{"id": "550e8400-e29b-41d4-a716-446655440000", "prices": [19.99, 4.5]}] * 1_000
    assert decode_json(json.dumps(values).encode()) == values


def test_commas_in_texts_are_not_counted():
    """A body with the most values is read, whatever its texts contain."""
    values = ['\\",' * MAX_VALUES, *[","] * (MAX_VALUES - 1)]
    assert decode_json(json.dumps(values).encode()) == values


def test_lone_surrogates_are_replaced():
    """Each half of an emoji that stands alone becomes U+FFFD. Pairs, and text like an escape, stay."""
    for parts in product(["\ud83d", "\ude00", "\\", "ud83d", '"'], repeat=4):
        text = "".join(parts)
        whole = text.encode("utf-16", "surrogatepass").decode("utf-16", "replace")
        assert decode_json(json.dumps({text: text}).encode()) == {whole: whole}
    assert decode_json(rb'"\uD83D\uDE00\uD83D"') == "\U0001f600\ufffd"


def _seconds(number):
    body = b"[" + b",".join([number] * 1_000) + b"]"
    return min(_once(body) for _ in range(5))


def _once(body):
    began = thread_time()
    decode_json(body)
    return thread_time() - began
