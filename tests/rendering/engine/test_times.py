"""The day is the reader's, and an hour that is not theirs has its zone."""

import pytest

from tidings.contracts.email import RenderedEmail
from tidings.rendering import Renderer

AT = "2027-03-04T02:30:00Z"
WEST = "America/Los_Angeles"
EAST = "Asia/Tokyo"
OWN = 'at|time("HH:mm", recipient_time_zone)'
LONDON = 'at|time("HH:mm", "Europe/London")'


@pytest.fixture
def read(make_email):
    """The text for a reader in a zone. Another reader has had the same renderer before."""

    def read_text(source, zone, at=AT):
        renderer = Renderer()
        template = make_email(text=source)
        for reader in ("Asia/Kathmandu", zone):
            extra = {"recipient_time_zone": reader} if reader else {}
            email = renderer.render(RenderedEmail, template, {"at": at}, (), extra)
        return email.text

    return read_text


@pytest.mark.parametrize(
    ("source", "zone", "text"),
    [
        ('{{ at|date("d") }} {{ at|datetime("EEE d") }}', WEST, "3 Wed 3"),
        ('{{ at|date("d") }}', None, "4"),
        (
            '{{ at|date("d", none) }} {{ at|date("d", "UTC") }} {{ at|date("d", "Asia/Tokyo") }}',
            WEST,
            "4 4 4",
        ),
        ('{{ at|date("d") }}, {{ ' + LONDON + " }}", WEST, "4, 02:30 UTC"),
        ("{{ " + LONDON + ' }}, {{ at|date("d") }}', WEST, "02:30 UTC, 4"),
        ('{{ at|date("d") }}, {{ at|time("HH:mm", "America/Lima") }}', EAST, "3, 21:30 UTC-5"),
        ('{{ at|date("d") }}, {{ at|time("HH:mm") }}', WEST, "4, 02:30 UTC"),
        ('{{ at|date("d") }}, {{ ' + OWN + " }} ({{ " + LONDON + " }})", WEST, "3, 18:30 (02:30 UTC)"),
    ],
)
def test_day(read, source, zone, text):
    """Without a zone, a day is the reader's, unless the text shows its hour in another zone."""
    assert read(source, zone) == text


def test_midnight_with_an_hour(read):
    """Midnight in UTC is a plain date, unless the text shows its hour."""
    assert read('{{ at|date("d") }}', WEST, "2027-03-04T00:00:00Z") == "4"
    assert read('{{ at|date("d") }}, {{ ' + OWN + " }}", WEST, "2027-03-04T00:00:00Z") == "3, 16:00"


@pytest.mark.parametrize(
    ("at", "zone", "text"),
    [
        ("2027-03-04T00:00:00Z", WEST, "3 16:00"),
        ("2027-03-04T18:00:00+01:00[Europe/Berlin]", EAST, "5 02:00"),
    ],
)
def test_day_in_the_subject(make_email, at, zone, text):
    """It belongs to the hour in the body. The next email with that value, but without an hour, is its own."""
    renderer = Renderer()
    extra = {"recipient_time_zone": zone}
    template = make_email(subject='{{ at|date("d") }}', text="{% if shown %}{{ " + OWN + " }}{% endif %}.")
    first, second = (
        renderer.render(RenderedEmail, template, {"at": at, "shown": shown}, (), extra)
        for shown in (True, False)
    )
    assert (f"{first.subject} {first.text}", second.subject) == (f"{text}.", "4")


def test_end_of_time(read):
    """The last second of the calendar has no next day, even in the east."""
    assert read('{{ at|date("y-MM-dd") }}', EAST, "9999-12-31T23:59:59Z") == "9999-12-31"


@pytest.mark.parametrize(
    ("expression", "zone", "text"),
    [
        (OWN, WEST, "18:30"),
        (OWN, None, "02:30 UTC"),
        (LONDON, WEST, "02:30 UTC"),
        (LONDON, "Europe/Lisbon", "02:30"),
        (LONDON, None, "02:30"),
        ('at|time("HH:mm", none)', WEST, "02:30 UTC"),
        ('at|time("HH:mm", "America/New_York")', WEST, "21:30 EST"),
        ('at|datetime("d MMM, h a", "Asia/Kolkata")', WEST, "4 Mar, 8 AM UTC+5:30"),
        ('at|time("HH:mm", "Australia/Brisbane")', WEST, "12:30 UTC+10"),
        ('at|time("HH:mm VVV", "Asia/Tokyo")', WEST, "11:30 Tokyo"),
        ('at|time("H", "Asia/Tokyo")|int + 1', WEST, "12"),
        ("""at|datetime("yyyyMMdd'T'HHmmss'Z'", "UTC")""", WEST, "20270304T023000Z"),
        ("""at|datetime("yyyy-MM-dd'T'HH:mm", "Asia/Tokyo")""", WEST, "2027-03-04T11:30"),
    ],
)
def test_zone_of_an_hour(read, expression, zone, text):
    """An hour that the reader's clock does not show has its zone, unless it is written for a program."""
    assert read("{{ " + expression + " }}", zone) == text


@pytest.mark.parametrize(
    ("after", "text"),
    [
        (" UTC", "02:30 UTC"),
        (' {{ at|time("zzz") }}', "02:30 UTC"),
        (' ({{ at|time("zzzz", recipient_time_zone) }})', "02:30 (Coordinated Universal Time)"),
        (' to {{ at|time("HH:mm z", none) }}', "02:30 to 02:30 UTC"),
        (" to {{ " + OWN + " }}", "02:30 UTC to 02:30 UTC"),
        (", OUTCOME, UTC+2", "02:30 UTC, OUTCOME, UTC+2"),
    ],
)
def test_zone_that_the_text_names(read, after, text):
    """A zone is not added if the author has named it."""
    assert read("{{ " + OWN + " }}" + after, None) == text


def test_offset_that_the_text_names(read):
    """An offset is not added if the author has printed it in another notation."""
    source = "{{ " + OWN + ' }} {{ at|time("zzz") }}'
    assert read(source, None, "2027-03-04T04:30:00+02:00") == "04:30 +0200"


def test_zone_of_a_suffix(read):
    """A time with a zone in brackets has that zone's name, unless its offset contradicts the zone."""
    source = '{{ at|time("HH:mm", none) }}'
    assert read(source, EAST, "2027-03-03T18:30:00-08:00[America/Los_Angeles]") == "18:30 PST"
    assert read(source, EAST, "2027-03-04T02:30:00Z[America/Los_Angeles]") == "18:30 PST"
    assert read(source, EAST, "2027-03-03T18:30:00-07:00[America/Los_Angeles]") == "18:30 UTC-7"
    assert read(source, EAST, "2027-03-03T18:30:00-07:00[Mars/Base]") == "18:30 UTC-7"


def test_published_pattern_with_the_day_of_the_year(read):
    """A version with a pattern that publishing refuses still renders."""
    assert read('{{ at|date("DD.MM.YYYY") }}', None, "2026-12-28") == "362.12.2027"
