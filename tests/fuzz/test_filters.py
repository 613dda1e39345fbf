"""The filters of audiences: valid ones keep their meaning, and damaged ones get errors with their places."""

import json
import re
from datetime import UTC

import pytest
from hypothesis import given
from hypothesis import strategies as st

from tidings.kit.errors import Unprocessable
from tidings.users.audiences.filters.nodes import Condition, Group, Not, conditions_in
from tidings.users.audiences.filters.reading import read_filter
from tidings.users.audiences.filters.references import check_references
from tidings.users.audiences.filters.sql import Definition, selection_of

MARK = "'zq"
"""A part of generated texts that SQL must never contain."""
AUDIENCES = {
    "list": Definition(1, None),
    "german": Definition(2, read_filter({"field": "locale", "is": "de"})),
}
texts = st.text(st.characters(codec="utf-8", min_codepoint=1), max_size=12).map(lambda text: text + MARK)
numbers = st.integers() | st.floats(allow_nan=False, allow_infinity=False)
times = st.dates().map(str) | st.datetimes(timezones=st.just(UTC)).map(lambda moment: moment.isoformat())
days = st.integers(-36_500, 36_500)
near_misses = st.one_of(
    st.from_regex(r"[0-9]{4}-[0-9]{2}-[0-9]{2}([T ][0-9:.,]{2,12}(Z|[+-][0-9:]{2,8})?)?", fullmatch=True),
    st.from_regex(r"-?[0-9]{1,3}(\.[0-9]{0,3})?([eE][+-]?[0-9]{1,4})?", fullmatch=True),
    st.from_regex(r"[a-zA-Z]{1,3}([-_.@#][a-zA-Z0-9]{0,9}){0,5}", fullmatch=True),
    st.sampled_from(
        ["i-klingon", "zh-min-nan", "x-a", "sgn-BE-FR", "Europe/", "../UTC", "@", "xn--", "\0", "a" * 1_001]
    ),
)
words = st.sampled_from(
    ["all", "any", "not", "field", "is", "in", "less", "more", "exists", "before_days", "and", "ne", "gt"]
)
anything = st.recursive(
    st.none() | st.booleans() | numbers | texts | near_misses | words,
    lambda inner: st.lists(inner, max_size=3) | st.dictionaries(words | near_misses, inner, max_size=3),
    max_leaves=5,
)


def compared(fields, **operators):
    """Conditions on one of the fields, with one of the operators. `equal` stands for `is` and `in`."""
    if (equal := operators.pop("equal", None)) is not None:
        operators |= {"is": equal, "in": st.lists(equal, min_size=1, max_size=3)}
    names = st.just(fields) if isinstance(fields, str) else fields
    return st.one_of(st.fixed_dictionaries({"field": names, name: one}) for name, one in operators.items())


attributes = texts.map("attributes.{}".format)
conditions = st.one_of(
    compared(attributes, equal=texts | numbers | st.booleans() | times, exists=st.booleans()),
    compared(attributes, less=numbers | times, more=numbers, before_days=days, after_days=days),
    compared("created_at", less=times, more=times, before_days=days, after_days=days),
    compared("locale", equal=st.sampled_from(["de", "pt_BR", "iw", "zh-Hant-TW"]), exists=st.booleans()),
    compared("time_zone", equal=st.sampled_from(["UTC", "Asia/Calcutta"])),
    compared("external_id", equal=texts | st.integers()),
    compared("domain", equal=st.sampled_from(["example.com", "@Bücher.example"])),
    compared("has", equal=st.sampled_from(["email", "push", "sms", "chat", "inbox"])),
    compared("audience", equal=st.sampled_from(list(AUDIENCES))),
    compared("broadcast", equal=st.uuids().map(str)),
)


def filters(levels):
    if not levels:
        return conditions
    inner = filters(levels - 1)
    return st.one_of(
        conditions,
        st.fixed_dictionaries({"not": inner}),
        st.dictionaries(
            st.sampled_from(["all", "any"]), st.lists(inner, min_size=1, max_size=3), min_size=1, max_size=1
        ),
    )


def written_again(node):
    match node:
        case Condition():
            return node.written
        case Not(part):
            return {"not": written_again(part)}
        case Group(every, parts):
            return {"all" if every else "any": [written_again(part) for part in parts]}
    return pytest.fail(f"unknown node {node}")


def at(written, path):
    """The part of a filter that a JSONPath names."""
    for name, place in re.findall(r"\.(\w+)|\[(\d+)\]", path.removeprefix("$.filter")):
        written = written[name or int(place)]
    return written


def places(value):
    """Each list or object in a value, with each of its keys."""
    if isinstance(value, dict | list):
        for key in list(value) if isinstance(value, dict) else range(len(value)):
            yield value, key
            yield from places(value[key])


def assert_understood(written):
    """Nothing of the filter is lost, and its SQL has each value as a parameter."""
    node = read_filter(written)
    check_references(None, node, {name: one.node for name, one in AUDIENCES.items()})
    assert written_again(node) == written
    assert all(at(written, one.path) is one.written for one in conditions_in(node))
    selection = selection_of(node, AUDIENCES)
    assert MARK not in selection.condition
    assert selection.condition.count("(") == selection.condition.count(")")
    used = {int(number) for number in re.findall(r"\$(\d+)::", selection.condition)}
    assert used == set(range(1, len(selection.values) + 1))  # PostgreSQL rejects an unused parameter


@given(filters(3))
def test_valid_filters_are_understood(written):
    """A filter by the rules of the manual is accepted whole."""
    assert_understood(written)


@given(filters(2), st.data())
def test_damaged_filters_are_understood_or_refused(written, data):
    """After a value or a name is replaced, each error names a part of the filter."""
    written = json.loads(json.dumps(written))
    for _ in range(data.draw(st.integers(1, 2))):
        parent, key = data.draw(st.sampled_from(list(places(written))[::-1]))
        if isinstance(parent, dict) and data.draw(st.integers(0, 4)) == 4:
            parent[data.draw(words)] = parent.pop(key)
        else:
            parent[key] = data.draw(near_misses | anything)
    faults = []
    try:
        assert_understood(written)
    except Unprocessable as error:
        faults = error.errors or pytest.fail("a refusal without errors")
    for fault in faults:
        at(written, fault.field)
        assert fault.message
