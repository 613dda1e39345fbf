"""Templates and values that take too much time or memory do not stop a worker."""

import asyncio
from collections.abc import AsyncIterator, Callable

import pytest

from tidings.contracts.codes import Channel
from tidings.contracts.email import RenderedEmail
from tidings.contracts.templates import CompiledTemplate
from tidings.rendering import RenderError
from tidings.rendering.bounded import BoundedRenderer, open_renderer
from tidings.rendering.syntax.tags import EXPANDED_FIRST_NAME
from tidings.rendering.trials import Trial
from tidings.rendering.weight import max_light_bytes

Make = Callable[..., CompiledTemplate]


@pytest.fixture(scope="module")
async def renderer() -> AsyncIterator[BoundedRenderer]:
    """The renderer of the email service."""
    async with open_renderer() as opened:
        yield opened


ROW = "{% for i in items %}<td>{{ i.name|upper }}</td>{% if i.n > 1 %}{{ i.n }}{% endif %}{% endfor %}"


@pytest.mark.parametrize(
    "source",
    [
        "Hello {{ name|default('you') }}",
        ROW,
        "{{ total|currency('EUR') }} {{ when|date('long') }}",
        "{{ a ~ b }}",
        "{{ tags|join(', ') }} {{ names|join(' and ') }} {{ ratio * 100 }}",
        "https://example.com/{{ (token)|string|urlencode }}",
        f"Hi {{{{ {EXPANDED_FIRST_NAME} or 'there' }}}}",
        r"""{{ note|replace("\n", "<br>"|safe) }}""",
    ],
)
def test_usual_templates_are_light(source: str) -> None:
    """They need no separate process."""
    assert max_light_bytes(source) >= 2_000


@pytest.mark.parametrize(
    "source",
    [
        "{% set n.a = n.a ~ n.a %}",
        "{% macro m(a) %}{{ m(a ~ a) }}{% endmacro %}",
        "{% for a in b recursive %}{{ loop(a) }}{% endfor %}",
        "{{ a * b }}",
        "{% set a = [a, a] %}",
        "{% set a = a, a %}",
        "{% set a %}{{ a }}{{ a }}{% endset %}",
        "{{ a|replace('', b) }}",
        "{{ a|join(b) }}",
        "{{ a|join('--')|join('--') }}",
        "{{ a * 999 * 999 }}",
        "{% set a = a * 999 %}{{ a * 999 }}",
        "{% with a = a|join('--') %}{{ a|join('--') }}{% endwith %}",
        "{{ a|split('')|list }}",
        "{% with a = a ~ a %}{{ a }}{% endwith %}",
        "{{ a.extend(a) }}",
        "{{ " + "a ~ " * 1_000 + "a }}",
        "{% for i in range(90000) %}x{% endfor %}",
        "{% for i in a %}" + "x" * 100_000 + "{% endfor %}",
    ],
)
def test_sources_that_could_multiply_are_heavy(source: str) -> None:
    """A source that copies, repeats or collects values is rendered in a process with limits."""
    assert max_light_bytes(source) < 2_000


async def test_heavy_and_light_templates_render_alike(renderer: BoundedRenderer, make_email: Make) -> None:
    """The result does not depend on where a template is rendered."""
    light, heavy = make_email(text="{{ a }}{{ b }}"), make_email(text="{% set c = a ~ b %}{{ c }}")
    values = {"a": "<1>", "b": 2}
    assert await renderer.render(RenderedEmail, light, values, (), {}) == await renderer.render(
        RenderedEmail, heavy, values, (), {}
    )


async def test_trial_without_a_process(make_email: Make, monkeypatch: pytest.MonkeyPatch) -> None:
    """If no process can start, a request is left to its worker instead of being refused."""
    template = make_email(text="{% macro m() %}{{ a.b }}{% endmacro %}{{ m() }}")
    trial = Trial(Channel.EMAIL, {"a": {}})
    async with open_renderer() as opened:
        with monkeypatch.context() as broken:
            broken.setenv("PYTHONHOME", "/nonexistent")
            assert not await opened.find_faults(template, trial)
        assert await opened.find_faults(template, trial)


@pytest.mark.expensive
async def test_string_that_doubles_with_each_value(renderer: BoundedRenderer, make_email: Make) -> None:
    """A template that is only harmful with some values fails alone."""
    loop = "{% for i in items %}{% set n.a = n.a ~ n.a %}{% endfor %}"
    template = make_email(text="{% set n = namespace(a='x') %}" + loop + "{{ n.a|length }}")
    few = await renderer.render(RenderedEmail, template, {"items": [1, 2]}, (), {})
    assert few is not None
    assert few.text == "4"
    with pytest.raises(RenderError, match="it takes more than 400,000 steps"):
        await renderer.render(RenderedEmail, template, {"items": [1] * 60}, (), {})


@pytest.mark.expensive
async def test_work_that_takes_no_steps_is_stopped(renderer: BoundedRenderer, make_email: Make) -> None:
    """A single filter can run for ever. The limits of the process stop it."""
    loop = "{% for i in items %}{% set n.a = [n.a, n.a] %}{% endfor %}"
    template = make_email(text="{% set n = namespace(a=1) %}" + loop + "{{ n.a|tojson }}")
    with pytest.raises(RenderError, match="the template takes too many resources"):
        await renderer.render(RenderedEmail, template, {"items": [1] * 40}, (), {})


@pytest.mark.parametrize(
    ("text", "value", "words"),
    [
        ("{{ a|replace('x', 'y') }}", None, "`a` is null"),
        ("{{ a|replace('x', a.b.c) }}", {}, "`a.b` is undefined"),
        ("{{ a.items() }}", [1], "no attribute 'items'"),
        ("{{ a.items()|replace('x', 'y') }}", [1], "no attribute 'items'"),
        ("{{ a is divisibleby(0) }}", 1, "unable to calculate 1 % 0"),
    ],
)
async def test_unprintable_values(
    renderer: BoundedRenderer, make_email: Make, text: str, value: object, words: str
) -> None:
    """They cause a `RenderError` with the reason, wherever the template is rendered."""
    with pytest.raises(RenderError, match=words) as raised:
        await renderer.render(RenderedEmail, make_email(text=text), {"a": value}, (), {})
    assert raised.value.faults[0].message == str(raised.value)


async def test_recipients_of_a_broadcast_get_their_own_links(
    renderer: BoundedRenderer, make_email: Make
) -> None:
    """Messages with the same variables are only shared if nothing in them is personal."""
    template = make_email(text="{{ offer }}: {{ unsubscribe_url }}")
    for reader in ("ada", "bob"):
        links = {"unsubscribe_url": f"https://example.com/{reader}"}
        email = await renderer.render(RenderedEmail, template, {"offer": "Tea"}, (), links)
        assert email is not None
        assert email.text == f"Tea: https://example.com/{reader}"


@pytest.mark.parametrize(
    "source", ["{{ at|date }}", "{{ [at]|map('date')|first }}", "{% filter date %}{{ at }}{% endfilter %}"]
)
async def test_readers_in_different_zones(renderer: BoundedRenderer, make_email: Make, source: str) -> None:
    """A message with a date is not shared across time zones, although its template names no zone."""
    template = make_email(text=source)
    for zone, day in (("America/Los_Angeles", 3), ("Australia/Sydney", 4), ("America/Los_Angeles", 3)):
        extra = {"recipient_time_zone": zone}
        email = await renderer.render(RenderedEmail, template, {"at": "2027-03-04T02:30:00Z"}, (), extra)
        assert email.text == f"Mar {day}, 2027"


async def test_equal_values_of_different_types(renderer: BoundedRenderer, make_email: Make) -> None:
    """A message is not reused for values that Python considers equal, but that are written differently."""
    template, written = make_email(text="{{ value }}"), []
    for value in (1, True, 1.0, "1"):
        email = await renderer.render(RenderedEmail, template, {"value": value}, (), {})
        assert email is not None
        written.append(email.text)
    assert written == ["1", "True", "1", "1"]


async def test_size_of_values_takes_no_steps(renderer: BoundedRenderer, make_email: Make) -> None:
    """A long loop can search a long list in each round."""
    template = make_email(text="{% for row in rows if row in rows %}{{ row }} {% endfor %}")
    rendered = await renderer.render(RenderedEmail, template, {"rows": list(range(2_000))}, (), {})
    assert len(rendered.text.split()) == 2_000


@pytest.mark.parametrize("paragraphs", [1, 1_000], ids=["short", "long"])
async def test_only_equal_html_shares_its_text(renderer: BoundedRenderer, paragraphs: int) -> None:
    """Equal HTML is converted once, and HTML that differs in one character gets its own text."""
    pages = ["<p>Your order</p>" * paragraphs + f"<p>Code {code}</p>" for code in (1, 2, 1)]
    first, second, third = await asyncio.gather(*map(renderer.text_of, pages))
    assert (first[-7:], second[-7:]) == ("Code 1\n", "Code 2\n")
    assert third is first


async def test_text_outlives_a_cancelled_email(renderer: BoundedRenderer) -> None:
    """If the email that has started a conversion is cancelled, the others still get the text."""
    html = "<p>Cancelled</p>" * 1_000
    first, second = (asyncio.create_task(renderer.text_of(html)) for _ in range(2))
    await asyncio.sleep(0)
    first.cancel()
    assert (await second).startswith("Cancelled\n")


async def test_failed_conversion_is_tried_again(monkeypatch: pytest.MonkeyPatch) -> None:
    """If no process can start, the next email with the same HTML does not inherit the error."""
    html = "<p>Again</p>" * 1_000
    async with open_renderer() as opened:
        with monkeypatch.context() as broken:
            broken.setenv("PYTHONHOME", "/nonexistent")
            with pytest.raises((OSError, asyncio.IncompleteReadError)):
                await opened.text_of(html)
        assert (await opened.text_of(html)).startswith("Again\n")


async def test_text_is_forgotten(monkeypatch: pytest.MonkeyPatch) -> None:
    """A text may contain a secret, so a timer drops it even if no other email follows."""
    timers = []
    async with open_renderer() as opened:
        with monkeypatch.context() as clock:
            clock.setattr(asyncio.get_running_loop(), "call_later", lambda *timer: timers.append(timer))
            text = await opened.text_of("<p>Code 123456</p>")
        ((seconds, forget),) = timers
        assert seconds <= 10
        forget()
        assert await opened.text_of("<p>Code 123456</p>") is not text
