"""Writes `results.txt`: what each filter and operator of the manual gives for each kind of value."""

from collections.abc import Iterator
from pathlib import Path

import msgspec

from tidings.contracts.codes import Channel
from tidings.contracts.email import RenderedEmail
from tidings.contracts.templates import TemplateContent
from tidings.rendering import Renderer, RenderError
from tidings.rendering.trials import Trial, run_trials
from tidings.templates.compiling.content import compile_content

TABLE = Path(__file__).with_name("results.txt")
COMMAND = ".venv/bin/python tests/rendering/engine/results.py"
READER = {"recipient_time_zone": "America/Los_Angeles"}
VALUES = {
    "text": "Mill & <b>main</b>\nroad ",
    "digits": "19.90",
    "time": "2026-03-17T02:00:00.000Z",
    "number": -1234.5,
    "boolean": True,
    "list": ["b", "A&", "b"],
    "numbers": [10, "9", 0],
    "empty list": [],
    "rows": [{"kind": "Tea", "price": 5}, {"kind": "tea", "price": 5}],
    "object": {"b": 1, "a": "<"},
    "null": None,
}
"""The values of `a.x`. It is also left out, as `missing`."""

OF_STRINGS = [
    "a.x|upper",
    "a.x|lower",
    "a.x|title",
    "a.x|capitalize",
    "a.x|trim",
    'a.x|replace("\\n", "<br>"|safe)',
    'a.x|split(" ")|join("+")',
    "a.x|truncate(length=8)",
    "a.x|wordwrap(width=8)",
    "a.x|indent(2)",
    "a.x|striptags",
    '"%s"|format(a.x)',
    '"%.2f"|format(a.x)',
]
OF_NUMBERS = [
    "a.x|round",
    "a.x|abs",
    "a.x|int",
    "a.x|float",
    "a.x|pluralize",
    "a.x|filesizeformat",
    "a.x|number",
    "a.x|percent",
    'a.x|currency("EUR")',
    'a.x|currency("EUR", minor=true)',
]
OF_TIMES = [
    'a.x|date("long")',
    'a.x|datetime("d MMMM, HH:mm", "Europe/London")',
    'a.x|time("HH:mm", recipient_time_zone)',
]
OF_LISTS = [
    "a.x|length",
    "a.x|first",
    "a.x|last",
    'a.x|join(",")',
    'a.x|sort|join(",")',
    'a.x|reverse|join(",")',
    'a.x|unique|join(",")',
    "a.x|sum",
    "a.x|min",
    "a.x|max",
    '(a.x|max(attribute="price")).kind',
    'a.x|map("upper")|join(",")',
    'a.x|map(attribute="kind")|join(",")',
    'a.x|select|join(",")',
    'a.x|reject|join(",")',
    'a.x|selectattr("price", "ne", 0)|list|length',
    'a.x|rejectattr("price")|list|length',
    'a.x|groupby("kind")|map("first")|join(",")',
    'a.x|batch(2)|map("length")|join(",")',
    'a.x|items|map("first")|join(",")',
    'a.x|dictsort|map("first")|join(",")',
]
OF_ANY_VALUE = [
    "a.x",
    "a.x|safe",
    "a.x|escape",
    "a.x|urlencode",
    "a.x|tojson",
    'a.x|default("-")',
    "a.x|text",
]
OPERATORS = [
    *(f"a.x {sign} 2" for sign in ("+", "-", "*", "/", "//", "%", "==", "!=", "<", "<=", ">", ">=")),
    "(a.x + a.x)|number",
    "-a.x",
    'a.x ~ "<br>"|safe',
    '(a.x|escape ~ "<br>")|safe',
    '"b" in a.x',
    'a.x or "-"',
    'a.x and "+"',
    "not a.x",
    '"+" if a.x else "-"',
    "a.x[0]",
    'a.x[:2]|join(",")',
    'a.x[::-1]|join(",")',
]
EXPRESSIONS = [*OF_STRINGS, *OF_NUMBERS, *OF_TIMES, *OF_LISTS, *OF_ANY_VALUE, *OPERATORS]


def build_table() -> str:
    header = [
        f"The results of templates for a reader in {READER['recipient_time_zone']}. To write this file, run",
        COMMAND,
        "",
        *(f"{name}: {value!r}" for name, value in VALUES.items()),
    ]
    blocks = ["\n".join(_describe_expression(one)) for one in EXPRESSIONS]
    return "\n\n".join(["\n".join(header), *blocks]) + "\n"


def _describe_expression(expression: str) -> Iterator[str]:
    """The lines of an expression. They leave out the wording of errors, which may change."""
    source = f"[{{{{ {expression} }}}}]"
    email = {"subject": "Results", "text": source, "html": source}
    content = msgspec.convert({"category": "general", "content": {"en": {"email": email}}}, TemplateContent)
    template = compile_content(content, {}).template("results", 1, content)
    requests = {name: {"a": {"x": value}} for name, value in VALUES.items()} | {"missing": {"a": {}}}
    trials = [Trial(Channel.EMAIL, variables) for variables in requests.values()]
    refusals = dict(zip(requests, run_trials(template, trials, seconds=float("inf")), strict=True))
    renderer = Renderer()
    yield expression
    for name, variables in requests.items():
        if refusals[name]:
            continue
        try:
            sent = renderer.render(RenderedEmail, template, variables, (), READER)
        except RenderError:
            yield f"  {name}: fails after it is accepted"
        else:
            in_html = "" if sent.html == sent.text else f", in HTML {sent.html[1:-1]!r}"
            yield f"  {name}: {sent.text[1:-1]!r}{in_html}"
    if any(refusals.values()):
        yield f"  refused: {', '.join(name for name, faults in refusals.items() if faults)}"


if __name__ == "__main__":
    TABLE.write_text(build_table(), "utf-8")
