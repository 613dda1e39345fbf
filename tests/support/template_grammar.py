"""Ordinary templates and their values, for properties of the template language."""

import re
from itertools import count

from hypothesis import strategies as st

from tidings.contracts.contents import LocalForms
from tidings.contracts.email import EmailForm, RenderedEmail
from tidings.contracts.templates import CompiledTemplate
from tidings.rendering import Renderer
from tidings.rendering.syntax.tags import normalize_source

# `<kind>` stands for an expression of that kind. At the greatest depth, only patterns without one are used.
GRAMMAR = {
    "int": [
        *("count", "order.id", "2", "10", "lines[0].quantity", "order.get('id')"),
        *("(<int> + <int>)", "(<int> - <int>)", "<int> * <int>", "(<int> // 3)", "(<int> % 4)", "(-(<int>))"),
        *(
            "(<words>)|length",
            "(<text>)|length",
            "(<int>)|abs",
            "(<number>)|int",
            "(<int> if <test> else <int>)",
        ),
        *("lines|sum(attribute='quantity')", "lines|map(attribute='quantity')|max", "[<int>, <int>]|min"),
        *("order.bonus|default(<int>)", "(order.rebate or <int>)"),
    ],
    "number": [
        *("price", "lines[-1].price", "1.5", "<int>", "(<number> + <number>)", "<number> * <int>"),
        *("(<number> / 4)", "(<number>)|round(1)", "(<int>)|float", "lines|map(attribute='price')|sum"),
    ],
    "text": [
        *("name", "order.state", "order['state']", "'paid'", "''", "lines[0].title", "tags[0]", "tags|last"),
        *(
            "(<text> ~ <text>)",
            "(<text> ~ <int>)",
            "(<text> + <text>)",
            "(<text> or <text>)",
            "(<int>)|string",
        ),
        *("(<text>)|upper", "(<text>)|lower", "(<text>)|title", "(<text>)|capitalize", "(<text>)|trim"),
        *("(<text>)|replace('a', <text>)", "(<text>)|truncate(9)", "(<text>)|truncate(8, true, '…', 0)"),
        *("(<text>)|wordwrap(12)", "(<text>)|indent(2)", "(<text>)|urlencode", "(<text>)|striptags"),
        *("(<text>)|default('-', boolean=true)", "order.note|default(<text>)", "(order.coupon or <text>)"),
        *("(<text>)[:3]", "(<text>).strip()", "(<text>).upper()", "(<words>)|join(', ')", "'-' * 3"),
        *("'%.2f'|format(<number>)", "'%s: %d'|format(<text>, <int>)", "(<text> if <test> else <text>)"),
        *("{'paid': 'Thanks'}.get(<text>, <text>)", "(order.coupon if order.coupon is not none else '-')"),
    ],
    "words": [
        *("tags", "order.keys()|list", "[<text>, <text>]", "(<text>).split(' ')", "(<words>)[1:]"),
        *("(<words>)|sort", "(<words>)|unique|list", "(<words>)|reverse|list", "(<words>)|select|list"),
        *("(<words>)|map('upper')|list", "(<words>)|reject('eq', <text>)|list", "(<words> + <words>)"),
        "(<lines>)|map(attribute='title')|list",
    ],
    "lines": [
        *("lines", "(<lines>)|sort(attribute='price')", "(<lines>)|sort(attribute='title', reverse=true)"),
        *("(<lines>)|selectattr('quantity', 'gt', <int>)|list", "(<lines>)|rejectattr('gift')|list"),
        *("(<lines>)|selectattr('size', 'none')|list", "(<lines>)[:2]"),
    ],
    "test": [
        *("vip", "order.coupon", "order.coupon is none", "order.rebate != none", "order.note is defined"),
        *("<text>", "<int>", "<words>", "not <test>", "(<test> and <test>)", "(<test> or <test>)"),
        *("<number> < <number>", "<number> >= <number>", "<int> == <int>", "0 < <int> <= <int>"),
        *("<text> == <text>", "<text> != <text>", "<text> in <words>", "<text> not in <text>", "name < 'M'"),
        *("(<int>) is odd", "(<int>) is divisibleby 3", "(<number>) is gt(<int>)", "<int> in [1, 2]"),
        *("(<text>).startswith('A')", "(<text>) is string", "(<number>) is number"),
    ],
    "body": [
        *("Hello, ", "\n", "{# note #}", "{% raw %}{{ a }}{% endraw %}", "{{ <text> }}", "{{ <int> }}"),
        *("{{ '%.3f'|format(<number>) }}", " {{- <text> -}} ", "<body> <body>", "<body>\n<body><body>"),
        *(
            "{% if <test> %}<body>{% endif %}",
            "{% if <test> %}<body>{% elif <test> %}b{% else %}<body>{% endif %}",
        ),
        "{% for name in <words> %}{{ loop.index }} {{ name }}<body>{{ ', ' if not loop.last }}{% endfor %}",
        "{% for line in <lines> if <test> %}{{ line.title }} {{ line.size or '' }}{% else %}none{% endfor %}",
        "{% for title, some in lines|groupby('title') %}{{ title }} {{ some|length }}{% endfor %}",
        "{% for row in (<words>)|batch(2, '-') %}{{ row|join }}{{ loop.cycle('a', 'b') }}{% endfor %}",
        "{% for key, value in {'b': <int>, 'a': <text>}|dictsort %}{{ key }}={{ value }}{% endfor %}",
        *("{% set total = <int> %}{{ total + 1 }}<body>", "{% with name = <text> %}<body>{% endwith %}"),
        *("{% set part %}<body>{% endset %}{{ part }}", "{% filter trim %}<body>{% endfilter %}"),
        "{% macro show(a, b=2) %}{{ a }}{{ b + 1 }}{% endmacro %}{{ show(<text>, b=<int>) }}",
        "{% set n = namespace(a=0) %}{% for w in <words> %}{% set n.a = n.a + <int> %}{% endfor %}{{ n.a }}",
    ],
}
_PLACE = re.compile(f"<({'|'.join(GRAMMAR)})>")


def expand(kind, choose, depth=4):
    """A source of one kind. `choose` picks one of several patterns."""
    patterns = [one for one in GRAMMAR[kind] if depth or not _PLACE.search(one)]
    return _PLACE.sub(lambda place: expand(place[1], choose, depth - 1), choose(patterns))


@st.composite
def sources(draw):
    """A template of three parts."""
    return "".join(expand("body", lambda patterns: draw(st.sampled_from(patterns))) for _ in range(3))


_WORDS = st.sampled_from(["Ada", "paid", "", " two words ", "Zoë & <b>Bo</b>", "a rather long line of text"])
_COUNTS = st.integers(-3, 40)
_PRICES = st.integers(0, 800).map(lambda quarters: quarters / 4)
_LINES = st.fixed_dictionaries(
    {
        "title": _WORDS,
        "price": _PRICES,
        "quantity": _COUNTS,
        "gift": st.booleans(),
        "size": st.none() | _WORDS,
    }
)
VALUES = st.fixed_dictionaries(
    {
        "name": _WORDS,
        "count": _COUNTS,
        "price": _PRICES,
        "vip": st.booleans(),
        "tags": st.lists(_WORDS, min_size=1, max_size=3),
        "lines": st.lists(_LINES, min_size=1, max_size=3),
        "order": st.fixed_dictionaries(
            {"id": _COUNTS, "state": _WORDS, "coupon": st.none() | _WORDS, "rebate": st.none() | _COUNTS},
            optional={"note": _WORDS, "bonus": _COUNTS},
        ),
    }
)
_RENDERER, _IDS = Renderer(keep=10), count()


def rendered(source, values, field="text"):
    """The field of an email with this source, as publishing reads it and a worker renders it."""
    form = EmailForm(subject="s", **{field: normalize_source(source, markup=False)})
    template = CompiledTemplate(
        id=f"t{next(_IDS)}",
        version=1,
        default_locale="en",
        category="transactional",
        forms={"en": LocalForms(email=form)},
        variables={},
    )
    return getattr(_RENDERER.render(RenderedEmail, template, values), field)
