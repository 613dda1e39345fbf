"""Properties of the readers of template sources, and of the translation of Handlebars."""

from contextlib import suppress

from hypothesis import assume, example, given
from hypothesis import strategies as st

from support.template_grammar import VALUES, rendered, sources
from tidings.contracts.contents import LocalForms
from tidings.contracts.email import EmailForm
from tidings.contracts.readings import READINGS
from tidings.rendering import RenderError, TemplateReader
from tidings.rendering.engine.operators import lines_without_coercion
from tidings.rendering.engine.sandbox import Engine
from tidings.rendering.handlebars.translation import translate
from tidings.rendering.syntax.tags import normalize_source

SIGNS = [
    "",
    "{{",
    "}}",
    "{%",
    "%}",
    "{#",
    "(",
    ")",
    "[",
    "]",
    "'",
    '"',
    "|",
    ".",
    ",",
    " is ",
    " if ",
    "=",
    "\\",
    "é",
]
PATHS = st.sampled_from(
    ["name", "order.state", "order.coupon", "vip", "count", "this", "title", "../name", "@root.name"]
)
HANDLEBARS = st.recursive(
    st.sampled_from(
        ["Hello ", "\n", "{{! note }}", "{{insert name 'default=you'}}", "{{length tags}}", "{ % #}"]
    )
    | st.builds(str.format, st.sampled_from(["{{{{{}}}}}", "{{{{{{{}}}}}}}", "{{{{~ {} ~}}}}"]), PATHS),
    lambda inner: (
        st.builds("{}{}".format, inner, inner)
        | st.builds(
            lambda block, path, first, second: (
                f"{{{{#{block} {path}}}}}{first}{{{{else}}}}{second}{{{{/{block.split()[0]}}}}}"
            ),
            st.sampled_from(["if", "unless", "each", "with", "equals 'paid'", "greaterThan 2", "and vip"]),
            PATHS | st.sampled_from(["lines", "order", "tags"]),
            inner,
            inner,
        )
    ),
    max_leaves=8,
)


@st.composite
def damaged(draw, whole):
    """A source in which some characters are replaced by signs of the language."""
    source = draw(whole)
    for _ in range(draw(st.integers(1, 3))):
        at = draw(st.integers(0, len(source)))
        source = source[:at] + draw(st.sampled_from(SIGNS)) + source[at + draw(st.integers(0, 3)) :]
    return source


def reader_of(source):
    return TemplateReader({"en": LocalForms(email=EmailForm(subject="s", text=source))})


@given(source=sources(), values=VALUES)
def test_unused_values_change_nothing(source, values):
    """A cell, a null and a decimal zero each make the renderer change the source, but not its text."""
    person = {"vip": "no", READINGS: {"vip": {"boolean": False}}}
    assert rendered(source, values | {"person": person, "zero": "0.00"}) == rendered(source, values)


@given(source=sources(), values=VALUES)
def test_cells_count_as_their_values(source, values):
    """Cells in another notation give the text of the values that they mean, or publishing warns."""
    assume(not lines_without_coercion(source))
    cells = {"vip": str(values["vip"]).upper(), "price": f"{values['price']:.2f}".replace(".", ",")}
    readings = {"vip": {"boolean": values["vip"]}, "price": {"number": values["price"]}}
    with_cells = "{% set vip, price = person.get('vip'), person.price %}" + source
    assert rendered(with_cells, values | {"person": cells | {READINGS: readings}}) == rendered(source, values)


@given(source=sources(), values=VALUES)
def test_variables_that_are_read_are_found(source, values):
    """A template needs no variable that its reader has missed."""
    used = reader_of(source).used_variables()
    assert rendered(source, {name: values[name] for name in used}) == rendered(source, values)


@given(source=damaged(sources()), values=VALUES)
def test_damaged_source_has_only_documented_errors(source, values):
    """A damaged source has faults, or it renders, or it raises `RenderError`."""
    reader = reader_of(normalize_source(source, markup=True))
    list(reader.warnings())
    reader.sample({})
    if not reader.faults():
        with suppress(RenderError):
            rendered(source, values | {"person": {"a": "1", READINGS: {"a": {"number": 1}}}})


@given(
    source=HANDLEBARS | damaged(HANDLEBARS),
    dialect=st.sampled_from(["sendgrid", "postmark"]),
    html=st.booleans(),
)
@example(source="{{order.st\\}}", dialect="sendgrid", html=False)
@example(source="{{#if a}}{{else}}{{else}}{{/if}}", dialect="sendgrid", html=False)
@example(source="{{#each a}}{{else}}{{^}}{{/each}}", dialect="postmark", html=False)
@example(source="{{#if a}}{{else}}{{else if b}}{{/if}}", dialect="sendgrid", html=False)
def test_handlebars_is_translated_or_reported(source, dialect, html):
    """A translation without errors compiles."""
    translated, errors = translate(source, dialect, html=html)
    if not errors:
        Engine().compile(translated, html=html)
