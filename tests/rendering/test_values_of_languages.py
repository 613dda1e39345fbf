"""Values as JavaScript, Python, Go and PHP write them in JSON give the right text, or are refused.

The right results are written out, or come from Python's standard library.
"""

import html
import json
import re
from decimal import ROUND_HALF_EVEN, ROUND_HALF_UP, Decimal
from pathlib import Path
from urllib.parse import quote

import pytest

from tidings.contracts.codes import Channel
from tidings.contracts.email import RenderedEmail
from tidings.contracts.push import RenderedPush
from tidings.gateway.sending.accept.variable_times import check_offsets
from tidings.kit.errors import Unprocessable
from tidings.rendering import Renderer, RenderError, TemplateReader
from tidings.rendering.trials import Trial, find_faults, find_provided_uses

WEST = "America/Los_Angeles"
EAST = "Australia/Sydney"
REFUSED = None

TIME_FILTERS = (
    'v|date("d MMM")',
    'v|time("HH:mm", recipient_time_zone)',
    'v|datetime("d MMM HH:mm", none)',
)
# The results of `TIME_FILTERS` in the west and in the east. The moment is 3 March 2027, 02:30 UTC.
INSTANT = (("2 Mar", "18:30", "3 Mar 02:30 UTC"), ("3 Mar", "13:30", "3 Mar 02:30 UTC"))
LATER_INSTANT = (("3 Mar", "12:00", "3 Mar 20:00 UTC"), ("4 Mar", "07:00", "3 Mar 20:00 UTC"))
WITH_OFFSET = (("2 Mar", "18:30", "2 Mar 21:30 UTC-5"), ("2 Mar", "13:30", "2 Mar 21:30 UTC-5"))
IN_NEW_YORK = (("2 Mar", "18:30", "2 Mar 21:30 EST"), ("2 Mar", "13:30", "2 Mar 21:30 EST"))
IN_LONDON = (("3 Mar", "18:30", "3 Mar 02:30 UTC"), ("3 Mar", "13:30", "3 Mar 02:30 UTC"))
MIDNIGHT = (("3 Mar", "16:00", "3 Mar 00:00 UTC"), ("3 Mar", "11:00", "3 Mar 00:00 UTC"))
LOCAL = (("3 Mar", REFUSED, "3 Mar 02:30"),) * 2
DAY = (("3 Mar", REFUSED, REFUSED),) * 2
TIME_OF_DAY = ((REFUSED, "18:30", REFUSED),) * 2
NOT_A_TIME = ((REFUSED,) * 3,) * 2

TIMES = {
    "JavaScript Date": ('"2027-03-03T02:30:00.000Z"', INSTANT),
    "JavaScript Date in the evening": ('"2027-03-03T20:00:00.000Z"', LATER_INSTANT),
    "JavaScript Date of a day": ('"2027-03-03T00:00:00.000Z"', MIDNIGHT),
    "JavaScript Date.toString": ('"Wed Mar 03 2027 02:30:00 GMT+0000 (UTC)"', NOT_A_TIME),
    "JavaScript Date.toLocaleDateString": ('"3/4/2027"', NOT_A_TIME),
    "JavaScript Date.now": ("1804041000000", NOT_A_TIME),
    "JavaScript Date.now as text": ('"1804041000000"', NOT_A_TIME),
    "JavaScript milliseconds in 1975": ("157766400000", NOT_A_TIME),
    "JavaScript milliseconds in 1969": ("-31536000000", NOT_A_TIME),
    "Temporal.Instant": ('"2027-03-03T02:30:00Z"', INSTANT),
    "Temporal.ZonedDateTime": ('"2027-03-02T21:30:00-05:00[America/New_York]"', IN_NEW_YORK),
    "Temporal.ZonedDateTime in London": ('"2027-03-03T02:30:00+00:00[Europe/London]"', IN_LONDON),
    "Temporal.ZonedDateTime in UTC": ('"2027-03-03T02:30:00+00:00[UTC]"', INSTANT),
    "Temporal.ZonedDateTime with a calendar": ('"2027-03-02T21:30:00-05:00[-05:00][u-ca=roc]"', WITH_OFFSET),
    "Temporal.PlainDateTime, Python isoformat without a zone": ('"2027-03-03T02:30:00"', LOCAL),
    "Temporal.PlainDate, Python date": ('"2027-03-03"', DAY),
    "Temporal.PlainTime, Python time": ('"18:30:00"', TIME_OF_DAY),
    "Temporal.PlainYearMonth": ('"2027-03"', NOT_A_TIME),
    "Temporal.PlainMonthDay": ('"03-04"', NOT_A_TIME),
    "Temporal.Duration": ('"PT2H30M"', NOT_A_TIME),
    "Python isoformat": ('"2027-03-03T02:30:00.123456+00:00"', INSTANT),
    "Python isoformat with an offset, PHP DATE_ATOM": ('"2027-03-02T21:30:00-05:00"', WITH_OFFSET),
    "Python str": ('"2027-03-03 02:30:00+00:00"', INSTANT),
    "Python str without a zone, Carbon toDateTimeString": ('"2027-03-03 02:30:00"', LOCAL),
    "Python timestamp": ("1804041000.123456", INSTANT),
    "Go Time": ('"2027-03-03T02:30:00.999999999Z"', INSTANT),
    "Go Time with an offset": ('"2027-03-02T21:30:00.123456789-05:00"', WITH_OFFSET),
    "Go zero Time": ('"0001-01-01T00:00:00Z"', NOT_A_TIME),
    "Go zero Time.Unix": ("-62135596800", NOT_A_TIME),
    "Go Time.String": ('"2027-03-03 02:30:00 +0000 UTC"', NOT_A_TIME),
    "Go Time.Unix, PHP time": ("1804041000", INSTANT),
    "Go Time.UnixNano": ("1804041000000000000", NOT_A_TIME),
    "Go sql.NullTime": ('{"Time":"2027-03-03T02:30:00Z","Valid":true}', NOT_A_TIME),
    "PHP DateTime": ('{"date":"2027-03-03 02:30:00.000000","timezone_type":3,"timezone":"UTC"}', NOT_A_TIME),
    "PHP DATE_ISO8601": ('"2027-03-03T02:30:00+0000"', INSTANT),
    "PHP DATE_RFC2822": ('"Wed, 03 Mar 2027 02:30:00 +0000"', NOT_A_TIME),
    "PHP format U": ('"1804041000"', INSTANT),
    "PHP strtotime that failed": ("false", NOT_A_TIME),
    "Carbon": ('"2027-03-03T02:30:00.000000Z"', INSTANT),
    "Carbon of a day": ('"2027-03-03T00:00:00.000000Z"', MIDNIGHT),
    "Carbon of a zero date": ('"-000001-11-30T00:00:00.000000Z"', NOT_A_TIME),
    "null": ("null", NOT_A_TIME),
    "a list": ('["2027-03-03T02:30:00Z"]', NOT_A_TIME),
    "an empty text": ('""', NOT_A_TIME),
}

VALUES = {
    "a whole number": "1250",
    "one": "1",
    "zero": "0",
    "Python float": "1.0",
    "JavaScript sum": "0.30000000000000004",
    "a half": "-2.5",
    "half a cent": "1.005",
    "Python and Go exponent": "1e-07",
    "PHP exponent": "1.0e+25",
    "Go int64": "9007199254740993",
    "JavaScript BigInt as text": '"9007199254740993"',
    "Python Decimal, PHP decimal column": '"19.90"',
    "Python Decimal with an exponent": '"1E+3"',
    "PHP number_format": '"1,234.50"',
    "true": "true",
    "false": "false",
    "null, JavaScript NaN, Go nil slice": "null",
    "a text": '"Zoë de la Cruz"',
    "Python and PHP escapes": r'" Zo\u00eb \ud83d\ude00 a\/b "',
    "Go escapes": r'"\u003cb\u003eR\u0026D\u003c/b\u003e"',
    "an empty text": '""',
    "a time": '"2027-03-03T02:30:00.000Z"',
    "texts": '["b","a","b"]',
    "numbers": "[10,9,0.5]",
    "decimals": '["10.00","9.50"]',
    "rows": '[{"n":"10.00"},{"n":0},{"n":9}]',
    "an empty list, PHP empty map": "[]",
    "a map": '{"b":1,"a":2}',
}


def as_number(value):
    """The number that a value stands for. A text in a reader's notation stands for none."""
    if not re.fullmatch(r"-?[\d.]+(e[+-]\d+)?", str(value), re.IGNORECASE):
        raise TypeError
    return Decimal(str(value))


def as_text(value):
    if not isinstance(value, str):
        raise TypeError
    return value


def as_items(value):
    """The items of a list, the characters of a text, or the keys of a map. Null has none."""
    return [] if value is None else list(value)


def as_map(value):
    return dict(value.items())


def ordered(value):
    items = as_items(value)
    if isinstance(value, list) and all(re.fullmatch(r"[\d.]+", str(one)) for one in items):
        return sorted(items, key=as_number)
    return sorted(items, key=lambda one: as_text(one).lower())


def joined(items):
    if any(isinstance(one, dict) for one in items):
        raise TypeError
    return "/".join(map(str, items))


def rounded(number, places):
    return number.quantize(Decimal(places), ROUND_HALF_UP) + 0


def euros(number):
    cents = rounded(number, "0.01")
    return f"{'-' if cents < 0 else ''}€{abs(cents):,}"


def size(number):
    for power, unit in ((24, "YB"), (15, "PB"), (3, "kB")):
        if number >= 10**power:
            return f"{float(number) / 10**power:.1f} {unit}"
    return "1 Byte" if number == 1 else f"{number.normalize():f} Bytes"


def of_text(change):
    """A filter for texts leaves a number as it is, and reads a boolean or a list as Python writes it."""

    def apply(value):
        if isinstance(value, list):
            joined(value)  # it must contain no objects
        return change(str(value)) if isinstance(value, str | bool | list) else as_number(value)

    return apply


def pluralize(value):
    if isinstance(value, list | dict):
        return "" if len(value) == 1 else "s"
    return "" if value is True or str(value) in {"1", "1.0"} else "s"


def count_or_flag(value):
    """Like a condition, a conversion counts null as false."""
    return Decimal(bool(value)) if value is None or isinstance(value, bool) else as_number(value)


def as_in_javascript(value):
    if isinstance(value, list):
        return joined(value).replace("/", ",")
    if value is None or isinstance(value, bool):
        return {None: "", True: "true", False: "false"}[value]
    return of_text(str)(value)


def column(value):
    return [row["n"] for row in as_items(value)]


# For each expression, the right result. A number may be in any notation. An error means that there is none.
RIGHT = {
    "v|upper": of_text(str.upper),
    "v|lower": of_text(str.lower),
    "v|title": of_text(lambda v: re.sub(r"[^\s<(\[-]+", lambda word: word[0].capitalize(), v)),
    "v|capitalize": of_text(str.capitalize),
    "v|trim": of_text(str.strip),
    'v|replace("Z", "S")': of_text(lambda v: v.replace("Z", "S")),
    'v|split(" ")|join("/")': lambda v: as_text(v).replace(" ", "/"),
    "v|truncate(length=40)": lambda v: "" if v is None else as_text(v),
    "v|wordwrap(width=40)": lambda v: as_in_javascript(v.rstrip() if isinstance(v, str) else v),
    "v|indent(2)": of_text(str),
    "v|striptags": of_text(lambda v: re.sub("<.*?>", "", v).strip()),
    '"%.3f"|format(v)': lambda v: f"{v if isinstance(v, float) else count_or_flag(v):.3f}",
    "v|round": lambda v: as_number(v).to_integral_value(ROUND_HALF_EVEN),
    "v|abs": lambda v: abs(as_number(v)),
    "v|int": lambda v: Decimal(int(v if isinstance(v, float) else count_or_flag(v))),
    "v|float": lambda v: Decimal(repr(float(count_or_flag(v)))),
    "v|pluralize": pluralize,
    "v|filesizeformat": lambda v: size(as_number(v)),
    "v|length": lambda v: Decimal(len(v)),
    "v|first": lambda v: joined([as_items(v)[0]]),
    "v|last": lambda v: joined([as_items(v)[-1]]),
    'v|join("/")': lambda v: joined(as_items(v)),
    'v|sort|join("/")': lambda v: joined(ordered(v)),
    'v|reverse|join("/")': lambda v: joined(as_items(v)[::-1]),
    'v|unique(case_sensitive=true)|join("/")': lambda v: joined(dict.fromkeys(as_items(v))),
    "v|sum": lambda v: sum(map(as_number, as_items(v)), Decimal()),
    "v|min": lambda v: joined([ordered(v)[0]]),
    "v|max": lambda v: joined([max(v, key=str.lower) if isinstance(v, str) else ordered(v)[-1]]),
    'v|map(attribute="n")|join("/")': lambda v: joined(column(v)),
    "v|select|list|length": lambda v: Decimal(sum(map(bool, as_items(v)))),
    "v|reject|list|length": lambda v: Decimal(sum(not one for one in as_items(v))),
    'v|selectattr("n", "gt", 9)|list|length': lambda v: Decimal(count_above_nine(v)),
    'v|rejectattr("n", "gt", 9)|list|length': lambda v: Decimal(len(as_items(v)) - count_above_nine(v)),
    'v|groupby("n")|map("first")|join("/")': lambda v: joined(ordered(column(v))),
    "v|batch(2)|length": lambda v: Decimal((len(as_items(v)) + 1) // 2),
    'v|items|map("last")|sum': lambda v: Decimal(sum(as_map(v).values())),
    'v|dictsort|map("first")|join("/")': lambda v: joined(sorted(as_map(v))),
    "v|safe": of_text(str),
    "v|escape": of_text(lambda v: html.escape(v).replace("/", "&#x2f;")),
    "v|urlencode": lambda v: "b=1&a=2" if isinstance(v, dict) else of_text(quote)(v),
    "v|tojson": lambda v: [v],
    'v|default("-")': lambda v: "-" if v is None else of_text(str)(v),
    "v|text": as_in_javascript,
    "v|number": lambda v: f"{rounded(as_number(v), '0.001').normalize():,f}",
    "v|percent": lambda v: f"{rounded(as_number(v) * 100, '1'):,}%",
    'v|currency("EUR")': lambda v: euros(as_number(v)),
    'v|currency("EUR", minor=true)': lambda v: euros(Decimal(int(as_number(v))) / 100),
}


def count_above_nine(value):
    return sum(isinstance(row, dict) and as_number(row["n"]) > 9 for row in as_items(value))


def find_right_result(expression, value):
    try:
        return RIGHT[expression](value)
    except TypeError, LookupError, AttributeError, ValueError, ArithmeticError:
        return REFUSED


def is_right(text, right):
    if isinstance(right, list):
        return [json.loads(text)] == right
    return Decimal(text) == right if isinstance(right, Decimal) else text == right


@pytest.fixture(scope="module")
def send(make_email):
    """`send(expression, value)`: the text in the west and in the east, after the checks of a new request."""
    renderer = Renderer()
    templates = {one: make_email(text="<{{ " + one + " }}>") for one in (*TIME_FILTERS, *RIGHT)}

    def send_value(expression, value):
        template = templates[expression]
        variables = {"v": value}
        try:
            check_offsets(variables, TemplateReader(template.forms).zoned_times())
        except Unprocessable:
            return [REFUSED, REFUSED]
        uses = find_provided_uses(template, Channel.EMAIL)
        if find_faults(renderer, template, uses, Trial(Channel.EMAIL, variables)):
            return [REFUSED, REFUSED]
        zones = ({"recipient_time_zone": WEST}, {"recipient_time_zone": EAST})
        return [renderer.render(RenderedEmail, template, variables, (), one).text[1:-1] for one in zones]

    return send_value


@pytest.mark.parametrize("name", TIMES)
def test_times(send, name):
    """A time gives each reader the right day and hour, or is refused."""
    written, right = TIMES[name]
    results = [send(expression, json.loads(written)) for expression in TIME_FILTERS]
    assert tuple(zip(*results, strict=True)) == right


@pytest.mark.parametrize("expression", RIGHT)
def test_other_values(send, expression):
    """A filter serves some values, gives both readers the right result for those, and refuses all others."""
    shown = {}
    for written in VALUES.values():
        west, east = send(expression, json.loads(written))
        assert west == east
        if west is not REFUSED:
            shown[written] = (west, find_right_result(expression, json.loads(written)))
    assert shown
    assert {written: pair for written, pair in shown.items() if not is_right(*pair)} == {}


def test_table_has_each_filter():
    """The table covers all filters that the manual lists."""
    page = (Path(__file__).parents[2] / "docs/template-language.md").read_text()
    listed = page.partition("| For | Filters |")[2].partition("\n\n")[0]
    tried = re.findall(r"\|(\w+)", " ".join((*TIME_FILTERS, *RIGHT)))
    assert set(re.findall(r"`(\w+)`", listed)) - set(tried) == set()


@pytest.mark.parametrize(
    ("expression", "value", "words", "before"),
    [
        ('v|date("d MMM")', "0001-01-01T00:00:00Z", "is an unset time", "1 Jan"),
        ('v|date("y")', 157766400000, "Divide milliseconds by 1000", "6969"),
        ('v|time("HH:mm", "UTC")', "2027-03-03", "has no time of day", "00:00"),
        ('v|time("HH:mm z", none)', "2027-03-03T18:30:00", "has no UTC offset", "18:30 UTC"),
    ],
)
def test_only_new_requests_are_refused(make_email, expression, value, words, before):
    """The error for a time says what is wrong, and a notification that was accepted with it still renders."""
    template = make_email(text="{{ " + expression + " }}")
    with pytest.raises(RenderError, match=words) as caught:
        Renderer().render(RenderedEmail, template, {"v": value}, strict=True)
    assert caught.value.faults[0].request_field == "$.variables.v"
    assert Renderer().render(RenderedEmail, template, {"v": value}).text == before


def test_time_in_push_data(make_push):
    """An app reads the data of a push notification, so no zone is added there."""
    source = '{{ at|time("HH:mm", none) }}'
    push = Renderer().render(RenderedPush, make_push(source, data={"at": source}), {"at": 1804041000})
    assert (push.title, push.data) == ("02:30 UTC", {"at": "02:30"})
