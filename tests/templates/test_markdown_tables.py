"""Nothing that is written in Markdown is lost, wherever its loops and conditions stand."""

import re
from itertools import count

import asyncpg
import pytest
from hypothesis import given
from hypothesis import strategies as st

from templates.compiling import compiled, faults, rendered
from tidings.rendering import RenderError

FIELD = "$.content.en.email.markdown"
HEAD = "| Item | Amount |\n|---|---:|"
LOOP = "{% for i in items %}"
ROW = "| {{ i.title }} | {{ i.price|currency('EUR') }} |"
TOTAL = "| Total | 39 |"
ITEMS = [{"title": "A | B", "price": 29}, {"title": "Seats", "price": 10}]


def email_of(markdown, **variables):
    return rendered(compiled(markdown=markdown, category="security"), variables)


def cells_of(html):
    return [re.findall("<t[dh] [^>]*>(.*?)</t[dh]>", row) for row in html.split("<tr>")[1:]]


@pytest.mark.parametrize("indent", ["", "  ", "> "])
@pytest.mark.parametrize(
    "table",
    [
        f"{HEAD}\n{LOOP}{ROW}\n{{% endfor %}}{TOTAL}",
        f"{HEAD}\n{LOOP} {ROW} {{% endfor %}}\n{TOTAL} <!-- a note -->",
        f"{HEAD}{LOOP}\n{ROW}{{% endfor %}}\n{TOTAL}",
        f"{HEAD}\n{LOOP}{{% if i.price %}}{ROW}{{% endif %}}{{% endfor %}}\n{TOTAL} |",
        f"{HEAD}\n{LOOP}{ROW}\n{{% endfor %}}{{% if not items %}}| 0 |\n{{% else %}}{TOTAL}{{% endif %}}",
        f"{{% if items %}}{HEAD}\n{{%- for i in items -%}}{ROW}\n{{%- endfor %}}\n{TOTAL}{{% endif %}}",
    ],
)
def test_statements_beside_rows(table, indent):
    """A statement before a row's first bar or after its last encloses rows, and every column stays."""
    email = email_of(indent + table.replace("\n", f"\n{indent}"), items=ITEMS)
    rows = [["Item", "Amount"], ["A | B", "€29.00"], ["Seats", "€10.00"], ["Total", "39"]]
    assert cells_of(email.html) == rows
    assert email.text.strip().splitlines() == [" ".join(row) for row in rows]


@pytest.mark.parametrize(
    ("markdown", "text"),
    [
        ("Home\n{% if a %}| Shop |{% endif %}\nHelp", "Home\n| Shop |\nHelp"),
        ("```\n{% if a %}| b |{% endif %}\n```", "| b |"),
        ("a | b\n--|--\n{% if a %}c{% endif %} | {% if a %}d \\|{% endif %}", "a b\nc d |"),
        ("```Code: {{ a }}\nb\n```", "Code: 1\nb"),
        ("```{{ a }}\n```", "1"),
        ("``` c++\nb\n```", "b"),
    ],
)
def test_bars_and_fences_elsewhere(markdown, text):
    """Lines that are not rows stay whole. After a fence, only the name of a language is left out."""
    assert email_of(markdown, a=1).text.strip() == text


@pytest.mark.parametrize(
    "row",
    [
        "| a | b | {{ c }} |",
        "a | b | c",
        "| `a|b` | c |",
        "|| a | b",
        "{% if a %}| a | b |{% else %}| c | d |{% endif %}",
    ],
)
def test_surplus_cells_are_refused(row):
    """A cell without a column is an error, with its line."""
    message = faults(markdown=f"{HEAD}\n{LOOP}{ROW}{{% endfor %}}\n{row}")[FIELD]
    assert re.search(r"line 4: the row has \d cells, but the table's heading has only 2", message)


def test_lines_after_statements_beside_rows():
    """An error still names the line of the Markdown."""
    with pytest.raises(RenderError, match="line 6: "):
        email_of(f"{HEAD}\n{LOOP}{ROW}{{% endfor %}}\n\na\n{{{{ items.b.c }}}}", items=ITEMS)


CELLS = [
    *("…", "**…**", "`…`", "a \\| …", "{% if yes %}…{% endif %}", "{% for _ in two %}… {% endfor %}"),
    *("[…](https://a.bc)", "[a](https://a.bc/?q=…)", "https://a.bc/…", "[a](…)"),
    "[a](https://a.bc/{% if yes %}…{% endif %})",
    "{% if not yes %}a{% else %}[…](https://a.bc/…){% endif %}",
]
STATEMENTS = [
    ("{% if yes %}", "{% endif %}"),
    ("{% if not yes %}{% else %}", "{% endif %}"),
    ("{% for row in two %}", "{% endfor %}"),
    ("{% for row in two %}{% if yes %}", "{% endif %}{% endfor %}"),
]


@st.composite
def enclosed(draw, line, gaps):
    """Lines, of which some are in a loop or a condition. `gaps` stand between a statement and its line."""
    lines = []
    for text in draw(st.lists(line, min_size=1, max_size=3)):
        begin, end = draw(st.sampled_from([("", ""), *STATEMENTS]))
        before, after = (draw(st.sampled_from(gaps)) if begin else "" for _ in range(2))
        lines.append(f"{begin}{before}{text}{after}{end}")
    return "\n".join(lines)


@st.composite
def tables(draw):
    width = draw(st.integers(1, 3))
    row = st.lists(st.sampled_from(CELLS), min_size=width, max_size=width).map(
        lambda cells: f"| {' | '.join(cells)} |"
    )
    return f"{draw(row)}\n|{'---|' * width}\n{draw(enclosed(row, ['', ' ', chr(10)]))}"


def lists(mark):
    return enclosed(st.sampled_from(CELLS).map(lambda cell: mark + cell), ["\n"])


BLOCKS = st.one_of(tables(), lists("- "), lists("1. "), lists(""))
DOCUMENTS = st.lists(BLOCKS | enclosed(BLOCKS, ["\n\n"]), min_size=1, max_size=3).map("\n\n".join)


@given(document=DOCUMENTS, tag=st.sampled_from(["{{ v[%d] }}", "{{ v[%d]|trim }}"]))
def test_every_printed_value_appears(document, tag):
    """The HTML and the text show each value as often as the same source prints it as plain text."""
    numbers = count()
    markdown = re.sub("…", lambda _: tag % next(numbers), document)
    variables = {"v": [f"v{number}x" for number in range(next(numbers))], "yes": True, "two": [1, 2]}
    printed = re.findall(r"v\d+x", rendered(compiled(text=markdown), variables).text)
    email = email_of(markdown, **variables)
    assert all(email.html.count(value) >= printed.count(value) for value in printed)
    assert re.findall(r"v\d+x", email.text) == printed
    assert all(len({*map(len, cells_of(table))}) == 1 for table in email.html.split("<table")[1:])


async def test_published_table_without_a_column(templates, templates_database, fresh_id):
    """The doctor lists a version that was stored without a cell, until it is published again."""

    async def is_listed():
        findings = (await templates.get("/diagnosis")).raise_for_status().json()
        (finding,) = [one for one in findings if one["subject"] == "tables in templates"]
        return template_id in str(finding)

    template_id = fresh_id()
    email = {"subject": "s", "markdown": f'{HEAD}\n{LOOP}{ROW}\n{{%- endfor %}}| "A" & B | Sum39 |'}
    path, body = f"/templates/{template_id}", {"category": "general", "content": {"en": {"email": email}}}
    (await templates.put(path, json=body)).raise_for_status()
    assert not await is_listed()
    connection = await asyncpg.connect(templates_database)
    await connection.execute(STORE_WITHOUT_CELL, template_id)
    await connection.close()
    assert await is_listed()

    repaired = await templates.post(f"{path}/rollback", json={"version": 2})
    unchanged = await templates.put(path, json=body)

    assert [one.json()["version"] for one in (repaired, unchanged)] == [3, 3]
    assert not await is_listed()


STORE_WITHOUT_CELL = """
    with copied as (
        insert into templates.versions
            (template_id, version, default_locale, content, category, when_ambiguous, sample, variables,
             partials, forms, created_at, published_by)
        select template_id, 2, default_locale, content, category, when_ambiguous, sample, variables,
               partials, replace(forms::text, 'Sum39', '')::jsonb, created_at, published_by
        from templates.versions where template_id = $1 and version = 1
    )
    update templates.templates set newest = 2 where id = $1
"""
