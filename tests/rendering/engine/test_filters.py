import zoneinfo
from collections.abc import Callable

import pytest
from hypothesis import given
from hypothesis import strategies as st

from tidings.contracts.contents import LocalForms
from tidings.contracts.push import PushForm, RenderedPush
from tidings.contracts.templates import CompiledTemplate
from tidings.rendering import Renderer, RenderError

Make = Callable[..., CompiledTemplate]

WHEN = "2026-03-01T22:30:00Z"


def shown(make_template: Make, expression: str, value: object, locale: str) -> str:
    form = LocalForms(push=PushForm(title="{{ " + expression + " }}"))
    forms = {locale.replace("-", "_"): form, "en": form}
    rendered = Renderer().render(RenderedPush, make_template(**forms), {"v": value}, [locale])
    assert rendered is not None
    return rendered.title.replace("\N{NARROW NO-BREAK SPACE}", " ").replace("\N{NO-BREAK SPACE}", " ")


@pytest.mark.parametrize(
    ("expression", "value", "locale", "words"),
    [
        ("v|date", "2026-03-01", "en", "Mar 1, 2026"),
        ("v|date('full')", "2026-03-01", "pt-BR", "domingo, 1 de março de 2026"),
        ("v|date('d. MMMM y')", WHEN, "de", "1. März 2026"),
        ("v|date(zone='Asia/Tokyo')", WHEN, "en", "Mar 2, 2026"),
        ("v|date", 1772404200, "en", "Mar 1, 2026"),
        ("v|date", "2026-03-01", "xx", "Mar 1, 2026"),
        ("v|date", "1798031200", "en", "Dec 23, 2026"),
        ("v|datetime('short')", "1772404200.5", "de", "01.03.26, 22:30 UTC"),
        ("v|date(zone='America/New_York')", "20261105", "en", "Nov 5, 2026"),
        ("v|currency('usd')", 3.025, "en", "$3.03"),
        ("v|currency('EUR')", "-3.025", "en", "-€3.03"),
        ("v|currency('EUR')", -0.001, "en", "€0.00"),
        ("v|currency('COP')", 1234.56, "en", "COP1,234.56"),
        ("v|currency('HUF')", -1234.56, "nl", "HUF -1.234,56"),
        ("v|currency('idr', minor=true)", 123456, "id", "Rp1.234,56"),
        ("v|currency('CHF')", 1234567.5, "de-CH", "CHF 1’234’567.50"),  # noqa: RUF001 - as the Swiss write it
        ("v|percent", 0.125, "en", "13%"),
        ("v|number(0)", -0.4, "en", "0"),
        ("v|time", WHEN, "en", "10:30 PM UTC"),
        ("v|time", "18:30", "de", "18:30"),
        ("v|time('short', 'America/New_York')", WHEN, "en", "5:30 PM"),
        ("v|datetime('short', zone='Europe/Lisbon')", "2026-07-01T10:00:00+00:00", "fr", "01/07/2026 11:00"),
        ("v|datetime('short')", "2026-07-01T10:00:00+02:00", "en", "7/1/26, 10:00 AM UTC+2"),
        ("v|number", 1234567.5, "de", "1.234.567,5"),
        ("v|number", 1234567.5, "hi", "12,34,567.5"),
        ("v|number(2)", "1234.5", "en", "1,234.50"),
        ("v|percent", 0.256, "fr", "26 %"),
        ("v|percent(1)", 0.256, "en", "25.6%"),
        ("v|currency('EUR')", 1234.5, "de", "1.234,50 €"),
        ("v|currency('JPY')", 1234, "en", "¥1,234"),
        ("v|currency('eur', minor=true)", 4500, "en", "€45.00"),
        ("v|currency('EUR', minor=true)", 19.99 * 100, "en", "€19.99"),
        ("v|currency('JPY', minor=true)", 4500, "en", "¥4,500"),
        ("v|currency('KWD', minor=true)", "-4500", "en", "-KWD4.500"),
        ("v|currency('isk', minor=true)", 500000, "en", "ISK5,000"),
        ("v|currency('RSD', minor=true)", 4500, "en", "RSD45"),
        ("v|currency('EUR', minor=false)", 4500, "en", "€4,500.00"),
        ("v|upper", "minijinja's own", "en", "MINIJINJA'S OWN"),
    ],
)
def test_values_are_shown_in_the_readers_language(
    make_template: Make, expression: str, value: object, locale: str, words: str
) -> None:
    """Dates, times, numbers and money look as the locale that is used writes them."""
    assert shown(make_template, expression, value, locale) == words


@pytest.mark.parametrize(
    ("pattern", "zone", "value", "words"),
    [
        ("zzzz", "Europe/Dublin", "2025-07-15T12:00:00Z", "13:00 Irish Standard Time"),
        ("zzzz", "Eire", "2025-01-15T12:00:00Z", "12:00 Greenwich Mean Time"),
        ("zzzz", "Europe/Dublin", "2025-10-26T00:30:00Z", "01:30 Irish Standard Time"),
        ("zzzz", "Europe/Dublin", "2025-10-26T01:30:00Z", "01:30 Greenwich Mean Time"),
        ("zzzz", "Africa/Casablanca", "2025-03-15T12:00:00Z", "12:00 Western European Standard Time"),
        ("zzzz", "Africa/Casablanca", "2025-07-15T12:00:00Z", "13:00 Western European Summer Time"),
        ("zzzz Z", "America/Punta_Arenas", "2025-07-15T12:00:00Z", "09:00 Chile Summer Time -0300"),
        ("zzzz Z", "America/St_Johns", "2025-01-15T12:00:00Z", "08:30 Newfoundland Standard Time -0330"),
        ("xxxxx", "", "2025-01-15T04:30:00-09:30", "04:30 -09:30"),
        ("'O' O", "Asia/Kathmandu", "2025-01-15T12:00:00Z", "17:45 O GMT+05:45"),
    ],
)
def test_time_zone_labels(make_template: Make, pattern: str, zone: str, value: str, words: str) -> None:
    """The name and the offset of a zone fit the time beside them."""
    arguments = f'"HH:mm {pattern}", "{zone}"' if zone else f'"HH:mm {pattern}"'
    for name in ("time", "datetime"):
        assert shown(make_template, f"v|{name}({arguments})", value, "en") == words


@pytest.fixture
def packaged_rules():
    """The time zone rules of the package `tzdata`, because the system's may be older."""
    zoneinfo.reset_tzpath([])
    zoneinfo.ZoneInfo.clear_cache()
    yield
    zoneinfo.reset_tzpath()
    zoneinfo.ZoneInfo.clear_cache()


@pytest.mark.usefixtures("packaged_rules")
@pytest.mark.parametrize(
    ("zone", "value", "words"),
    [
        ("America/Vancouver", "2026-01-15T12:00:00Z", "04:00 PST Pacific Standard Time"),
        ("America/Vancouver", "2026-12-15T12:00:00Z", "05:00 PDT Pacific Daylight Time"),
        ("America/Edmonton", "2026-12-15T12:00:00Z", "06:00 MDT Mountain Daylight Time"),
        ("America/Phoenix", "2026-12-15T12:00:00Z", "05:00 MST Mountain Standard Time"),
        ("Australia/Sydney", "2026-07-15T12:00:00Z", "22:00 +1000 Australian Eastern Standard Time"),
    ],
)
def test_zone_that_stays_on_summer_time(make_template, zone, value, words):
    """The name fits the offset, although the rules call the former summer time standard."""
    assert shown(make_template, f'v|time("HH:mm z zzzz", "{zone}")', value, "en") == words


def test_each_render_has_its_own_locale(make_template: Make) -> None:
    """One renderer serves readers of several languages in turn."""
    form = LocalForms(push=PushForm(title="{{ v|number }}"))
    template, renderer = make_template(en=form, de=form), Renderer()
    titles = [
        push.title
        for locale in ("de", "en", "de")
        if (push := renderer.render(RenderedPush, template, {"v": 1.5}, [locale]))
    ]
    assert titles == ["1,5", "1.5", "1,5"]


@pytest.mark.parametrize(
    ("expression", "value", "words"),
    [
        ("v|date", "tomorrow", "date: 'tomorrow' is not an ISO 8601 date or time"),
        ("v|date", [], "date: [] is neither an ISO 8601 string nor seconds since 1970"),
        ("v|date", "1798031200000", "date: '1798031200000' is too large for seconds. Divide milliseconds"),
        ("v|datetime", 1798031200000, "datetime: 1798031200000 is too large for seconds. Divide"),
        ("v|date(zone='Mars/Base')", WHEN, "date: the time zone 'Mars/Base' does not exist"),
        ("v|date(5)", WHEN, "date: write date(format)"),
        ("v|date('ddd, d MMM')", WHEN, "date: a day is d or dd. For the weekday, write EEE or EEEE"),
        ("v|number", "many", "number: 'many' is not a number"),
        ("v|number", True, "number: True is not a number"),
        ("v|number", "1e999999", "number: '1e999999' is too large to show"),
        ("v|number(99)", 1, "number: decimals is 99, but must be between 0 and 9"),
        ("v|currency('euro')", 1, "currency: 'euro' is not an ISO 4217 code such as EUR"),
        ("v|currency", 1, 'currency: write currency("EUR"), or currency("EUR", minor=true) for cents'),
        (
            "v|currency('EUR', minor='no')",
            1,
            'currency: write currency("EUR"), or currency("EUR", minor=true) for cents',
        ),
    ],
)
def test_value_that_does_not_fit_is_refused(
    make_push: Make, expression: str, value: object, words: str
) -> None:
    """A value that a filter cannot show is an error that names the field and the filter."""
    with pytest.raises(RenderError) as caught:
        Renderer().render(RenderedPush, make_push("{{ " + expression + " }}"), {"v": value})
    (fault,) = caught.value.faults
    assert fault.path == "$.content.en.push.title"
    assert fault.message.startswith(f"push.title (en), {words}")


def test_missing_value_is_not_shown_as_nothing(make_push: Make) -> None:
    """A filter on what is not there is an error, not an empty place in a message."""
    with pytest.raises(RenderError, match=r"`user\.born` is undefined"):
        Renderer().render(RenderedPush, make_push("{{ user.born|date }}"), {"user": {}})


NUMBERS = st.integers() | st.floats() | st.decimals().map(str)
OTHERS = st.none() | st.booleans() | st.text() | st.lists(st.integers())
FILTERS = ["date", "time", "datetime", "number", "percent", "currency('EUR')", "number(9)", "percent(9)"]


@given(
    value=NUMBERS | OTHERS,
    name=st.sampled_from(FILTERS),
    locale=st.sampled_from(["en", "ar", "pt-BR", "zh-Hant"]),
)
def test_no_value_breaks_more_than_the_render(
    make_template: Make, value: object, name: str, locale: str
) -> None:
    """Any value is shown or refused, in few words."""
    try:
        length = len(shown(make_template, f"v|{name}", value, locale))
    except RenderError as error:
        length = len(error.faults[0].message)
    assert length < 250
