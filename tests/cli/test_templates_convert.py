"""Handlebars of SendGrid and Postmark, translated: what it says stays the same."""

import json
from pathlib import Path
from typing import Any

import pytest

from support.commands import run_command
from tidings.rendering.engine.operators import lines_without_coercion
from tidings.rendering.engine.sandbox import Engine
from tidings.rendering.handlebars.translation import Dialect, translate

ORDER = {"order": {"lines": [{"name": "Tea", "tags": ["hot"]}, {"name": "Cup", "tags": []}]}, "shop": "Acme"}


def converted_text(source: str, dialect: Dialect, variables: dict[str, Any], *, html: bool = False) -> str:
    """The text that the translated source renders."""
    translated, errors = translate(source, dialect, html=html)
    assert (errors, lines_without_coercion(translated)) == ([], [])
    engine = Engine()
    return engine.render(engine.compile(translated, html=html), {"person": {}, **variables})


@pytest.mark.parametrize(
    ("source", "variables", "text"),
    [
        ("{{#if a.b}}1{{else if c}}2{{else}}3{{/if}}", {"a": {"b": 1}}, "1"),
        ("{{#if a.b}}1{{else if c}}2{{else}}3{{/if}}", {"c": 1}, "2"),
        ("{{#if a.b}}1{{else if c}}2{{else}}3{{/if}}", {}, "3"),
        ("{{#unless a}}no{{/unless}}{{^b}}none{{/b}}", {"a": 0}, "nonone"),
        ("{{#if a}}x{{^}}y{{/if}}", {"a": ""}, "y"),
        ("{{#each l}}{{@index}}{{this}}{{#unless @last}},{{/unless}}{{/each}}", {"l": ["a", "b"]}, "0a,1b"),
        ("{{#each l}}x{{else}}none{{/each}}", {}, "none"),
        (
            "{{#each order.lines}}{{name}}{{#each tags}}({{.}} {{../name}}){{/each}} {{../shop}};{{/each}}",
            ORDER,
            "Tea(hot Tea) Acme;Cup Acme;",
        ),
        ("{{#each l}}{{@root.shop}}{{/each}}", {"l": [1, 2], "shop": "A"}, "AA"),
        ("{{#each o}}{{@key}}={{this}};{{/each}}", {"o": {"a": 1, "b": 2}}, "a=1;b=2;"),
        ("{{#each l as |line at|}}{{at}}{{line.n}}{{/each}}", {"l": [{"n": "x"}]}, "0x"),
        ("{{#with a}}{{b}}{{../c}}{{/with}}", {"a": {"b": 1}, "c": 2}, "12"),
        ("{{#equals a b}}same{{else}}other{{/equals}}", {"a": 3, "b": "3"}, "same"),
        ("{{#notEquals a 'x'}}other{{/notEquals}}", {"a": "y"}, "other"),
        ("{{#greaterThan a 3}}more{{else}}fewer{{/greaterThan}}", {"a": "2"}, "fewer"),
        ("{{#greaterThan (length l) 0}}some{{/greaterThan}}", {"l": [1]}, "some"),
        (
            "{{#lessThan a 3}}few{{/lessThan}}{{#and a b}}both{{/and}}{{#or a b}}one{{/or}}",
            {"a": 1},
            "fewone",
        ),
        ('{{insert a "default=you"}}{{insert b "me"}}', {"a": ""}, "youme"),
        (
            '{{formatDate t "MMMM DD, YYYY hh:mm A" "-0800"}}',
            {"t": "2020-01-01T23:00:00Z"},
            "January 01, 2020 03:00 PM",
        ),
        ("a {{~x~}} b {{! note }}{{!-- {{x}} --}}\\{{x}}", {"x": 1}, "a1b {{x}}"),
        ("{% a %} { {#b} {{x}}", {"x": 1}, "{% a %} { { #b} 1"),
        (
            "{{items.[0].first-name}}{{items.0.[last name]}}",
            {"items": [{"first-name": 1, "last name": 2}]},
            "12",
        ),
        (
            "?trial={{a}}&paid={{b}}&n={{c}}&x={{d}}",
            {"a": True, "b": False, "c": 3.0},
            "?trial=true&paid=false&n=3&x=",
        ),
        (
            "{{a.b.c}}{{{d}}}{{lookup e 4}}{{#each l}}[{{this}}]{{/each}}",
            {"l": [None, True, 0]},
            "[][true][0]",
        ),
        (
            "{{l}} {{n}} {{insert y 'none'}}",
            {"l": ["a", None, [1.5, 2.0]], "n": 1e-9, "y": True},
            "a,,1.5,2 1e-9 true",
        ),
        (
            "{{#equals a 3}}a{{/equals}}{{#equals b true}}b{{/equals}}{{#equals b 'true'}}c{{/equals}}",
            {"a": 3.0, "b": True},
            "ab",
        ),
        ('{{start}}-{{end}} {{insert a "at .com"}}', {"start": 1, "end": 2}, "1-2 at .com"),
        ("One\n{{#if a}}\nTwo\n  {{/if}}\nThree", {"a": 1}, "One\nTwo\nThree"),
    ],
)
def test_sendgrid_templates_keep_their_output(source: str, variables: dict[str, Any], text: str) -> None:
    """Blocks, paths, helpers, comments and white space mean what they mean at SendGrid."""
    assert converted_text(source, "sendgrid", variables) == text


@pytest.mark.parametrize(
    ("source", "variables", "text"),
    [
        (
            "{{#shop}}{{name}}{{#tags}}{{#each .}}{{.}}{{/each}}{{/tags}}{{/shop}}",
            {"shop": {"name": 1, "tags": [2]}},
            "12",
        ),
        (
            "{{#each a.ceo.lines}}{{name}}{{../../last}}{{/each}}",
            {"a": {"ceo": {"last": 2, "lines": [{"name": 1}]}}},
            "12",
        ),
        ("{{^gone}}{{../shop}}{{/gone}}{{#gone}}x{{/gone}}", {"shop": 1}, "1"),
        ("{{#if a}}{{b}}{{else}}c{{/if}}", {"a": 1, "b": 2}, "2"),
        ("{{a}}{{b}}{{c.d}}{{#each l}}[{{.}}]{{/each}}", {"a": True, "b": 2.0, "l": [1, "x"]}, "True2[1][x]"),
    ],
)
def test_postmark_templates_keep_their_output(source: str, variables: dict[str, Any], text: str) -> None:
    """A section at Postmark enters the value, and `../` leaves one step of its path."""
    assert converted_text(source, "postmark", variables) == text


def test_converted_html_is_escaped_as_before() -> None:
    """Two braces escape a value and three do not."""
    assert converted_text("{{a}}{{{a}}}{{&a}}", "sendgrid", {"a": "<b>"}, html=True) == "&lt;b&gt;<b><b>"


@pytest.mark.parametrize(
    ("source", "link"),
    [
        ('<a href="{{{unsubscribe}}}">', '<a href="{{ unsubscribe_url }}">'),
        ("{{{unsubscribe_preferences}}}", "{{ preferences_url }}"),
        ("<%asm_group_unsubscribe_raw_url%>", "{{ unsubscribe_url }}"),
        ("<%asm_preferences_url%>", '<a href="{{ preferences_url }}">Preferences</a>'),
        ('<a href="[unsubscribe]">', '<a href="{{ unsubscribe_url }}">'),
        ('<a href="[Unsubscribe_Preferences]">', '<a href="{{ preferences_url }}">'),
        ("[Sender_Name], [unsubscribe]", "{{ Sender_Name|default(sender.name|text) }}, [unsubscribe]"),
        ('<a href="{{ ManageURL . }}">', '<a href="{{ preferences_url }}">'),
        ('<a href="https://a.bc/d@TrackLink">', '<a href="https://a.bc/d">'),
        ('<a href="{{ TrackLink "https://a.bc/d" }}">{{ TrackView }}', '<a href="https://a.bc/d">'),
        ("*|LIST:COMPANY|*, *|LIST:ADDRESS|*", "{{ sender.name|text }}, {{ sender.postal_address|text }}"),
        ('<a href="{{{ pm:unsubscribe }}}">', '<a href="{{ unsubscribe_url }}">'),
        ("{{{ pm:unsubscribe }}}", '<a href="{{ unsubscribe_url }}">Unsubscribe</a>'),
    ],
)
def test_links_to_unsubscribe_stay(source: str, link: str) -> None:
    """The providers' own tags become the links that are always there."""
    assert translate(source, "sendgrid", html=True) == (link, [])


@pytest.mark.parametrize(
    ("source", "dialect", "line", "words"),
    [
        ("a\n{{shout name}}", "sendgrid", 2, "`shout` is not a helper that can be translated"),
        ("{{#items}}x{{/items}}", "sendgrid", 1, "write #each or #if"),
        ("{{first-name}}", "sendgrid", 1, "`first-name` cannot be a variable's name here"),
        ("{{#if a}}\n{{/each}}", "sendgrid", 2, "{{/each}} closes no block; {{#if}} is open"),
        ("\n{{#if a}}", "sendgrid", 2, "{{#if…}} is not closed"),
        ("\n\n{{a", "sendgrid", 3, "not closed"),
        ("{{ .Name }}", "sendgrid", 1, "is Go, not Handlebars"),
        ('\n{{ if eq .Subscriber.Attribs.plan "pro" }}a{{ else }}b{{ end }}', "sendgrid", 2, "is Go"),
        ("{{ range .Tx.Data.lines }}a{{ end }}", "sendgrid", 1, "is Go"),
        ("{{ .Subscriber.Name }}\n{{ now }}", "sendgrid", 2, "is Go"),
        ("{{#if a}}{{ if .Subscriber.Name }}{{ end }}{{/if}}", "sendgrid", 1, "is Go"),
        ("{{ if .Subscriber.Name }}", "sendgrid", 1, "is not closed"),
        ("{{ .Subscriber.Name }}{{ end }}", "sendgrid", 1, "has no {{if …}} before it"),
        ("{{#each a}}{{> line}}{{/each}}", "sendgrid", 1, "put it into partials"),
        (
            "{{#each a}}{{#each b}}{{@../index}}{{/each}}{{/each}}",
            "sendgrid",
            1,
            "`@../index` has no equivalent",
        ),
        ('{{formatDate t "Do MMMM"}}', "sendgrid", 1, "`o` in a date's format is not translated"),
        ("{{formatDate t format}}", "sendgrid", 1, "where its format is written in the template"),
        ("{{{{raw}}}}", "sendgrid", 1, "a raw block"),
        ("{{^a}}{{b}}{{/a}}", "postmark", 1, "`b` prints nothing where `a` is missing; write ../b"),
        ("{{this}}", "sendgrid", 1, "everything that was sent"),
    ],
)
def test_tags_without_an_equivalent_are_refused(source: str, dialect: Dialect, line: int, words: str) -> None:
    """The first thing that is not translated is named with its line."""
    _, errors = translate(source, dialect, html=True)
    assert errors[0].line == line
    assert words in str(errors[0])


@pytest.mark.expensive
def test_long_templates_are_translated_quickly() -> None:
    """The work grows with the source and no faster: here half a million characters."""
    block = "{{#if a}}{{b}}{{/if}}{{#each c}}{{d}} text {{/each}}\n"
    translated, errors = translate(block * 10_000, "sendgrid", html=False)
    assert errors == []
    assert translated.count("{% for item in c|default([]) %}") == 10_000


def test_pages_of_listmonk_are_errors() -> None:
    """A link to a page of listmonk would be empty. In another service's template, the name is a variable."""
    _, errors = translate("{{ UnsubscribeURL }}\n{{ MessageURL }}", "sendgrid", html=True)
    assert [error.line for error in errors] == [2]
    assert converted_text("{{ MessageURL }}", "sendgrid", {"MessageURL": "a"}, html=False) == "a"


@pytest.mark.parametrize(
    ("person", "text"), [({"vip": True}, "V"), ({"vip": False, "name": "Ada"}, "A"), ({"name": None}, "N")]
)
def test_plain_conditions_of_listmonk(person: dict[str, Any], text: str) -> None:
    """Tests of one field keep their branches, and Go's comments and trim markers their effect."""
    source = (
        "{{/* who */}}{{ if .Subscriber.Attribs.vip -}} V{{ else if not .Subscriber.Name }}N"
        "{{ else }}A {{- end }}"
    )
    assert converted_text(source, "sendgrid", {"person": person}) == text


async def _convert(folder: Path, *arguments: str) -> tuple[int, str]:
    return await run_command(
        "templates", "convert", "--folder", str(folder), "--category", "general", *arguments
    )


async def test_files_become_a_template(tmp_path: Path) -> None:
    """A page and its text form become one template that lints, with the page's title for a subject."""
    (tmp_path / "Order Mail.html").write_text("<title>Your order</title><p>{{item}}</p>", "utf-8-sig")
    (tmp_path / "Order Mail.txt").write_bytes(b"Hi {{item}}\r\n")
    folder = tmp_path / "templates"
    files = [str(tmp_path / f"Order Mail.{ending}") for ending in ("html", "txt")]
    code, shown = await _convert(folder, *files)
    assert (code, "1 template written, 0 errors" in shown) == (0, True)
    html = (folder / "order-mail/email.en.html").read_text()
    assert html == "---\nsubject: Your order\n---\n<title>Your order</title><p>{{ item|text }}</p>"
    assert (folder / "order-mail/email.en.txt").read_text() == "Hi {{ item|text }}\n"
    code, shown = await _convert(folder, *files)
    assert (code, "already exists" in shown) == (1, True)
    assert (await _convert(folder, *files, "--locale", "de"))[0] == 0
    assert (await run_command("templates", "lint", "--folder", str(folder)))[0] == 0


async def test_exports_of_sendgrid_and_postmark_become_templates(tmp_path: Path) -> None:
    """The active version of a SendGrid template, and what Postmark's tool pulled, with its layout."""
    version = {
        "active": 1,
        "subject": "Order {{id}}",
        "html_content": "<p>{{id}}</p>",
        "test_data": '{"id": 7}',
    }
    answer = {"name": "Order", "versions": [{"active": 0, "html_content": "old"}, version]}
    (tmp_path / "sendgrid.json").write_text(json.dumps(answer))
    pulled = {
        "_layouts/base/meta.json": json.dumps({"Alias": "base", "TemplateType": "Layout"}),
        "_layouts/base/content.html": "<body>{{{ @content }}}</body>",
        "hello/meta.json": json.dumps({"Alias": "hello", "Subject": "Hi", "LayoutTemplate": "base"}),
        "hello/content.html": "<p>{{#user}}{{name}}{{/user}}</p>",
    }
    for path, text in pulled.items():
        (tmp_path / "pulled" / path).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / "pulled" / path).write_text(text)
    folder = tmp_path / "templates"
    loose = tmp_path / "loose.html"  # only Postmark has such sections and such a tag
    loose.write_text("<title>Hi</title>{{#user}}{{name}}{{/user}}{{{ pm:unsubscribe }}}")
    code, _ = await _convert(folder, str(tmp_path / "sendgrid.json"), str(tmp_path / "pulled"), str(loose))
    assert code == 0
    where = ("--file", "--folder", str(folder), "--show", "html")
    code, shown = await run_command("templates", "render", "order", *where)
    assert (code, "<p>7</p>" in shown) == (0, True)
    code, shown = await run_command("templates", "render", "hello", *where)
    assert (code, "<body><p></p></body>" in shown) == (0, True)


async def test_converted_partials_get_their_values(tmp_path: Path) -> None:
    """A partial is a file of its own, whose name becomes an id; its values are bound where it is included."""
    (tmp_path / "EmailTitle.hbs").write_text("<h1>{{title}}{{{mark}}}</h1>{{#if sub}}{{sub}}{{/if}}")
    (tmp_path / "hi.hbs").write_text(
        '{{> EmailTitle this title=name mark="<b>!</b>"}}{{> EmailTitle title="x"}}'
    )
    folder = tmp_path / "templates"
    assert (await _convert(folder, str(tmp_path / "EmailTitle.hbs"), "--partials"))[0] == 0
    assert (await _convert(folder, str(tmp_path / "hi.hbs"), "--subject", "Hi"))[0] == 0
    where = ("--file", "--folder", str(folder), "--show", "html", "--var", "name=Ada", "--var", "mark=")
    code, shown = await run_command("templates", "render", "hi", *where)
    assert (code, "<h1>Ada<b>!</b></h1><h1>x</h1>" in shown) == (0, True)


async def test_refused_template_is_not_written(tmp_path: Path) -> None:
    """Tags that cannot be translated are printed with file and line, and the exit code is 1."""
    source = tmp_path / "hi.html"
    source.write_text("<p>\n{{shout name}}</p>")
    code, shown = await _convert(tmp_path / "templates", str(source), "--subject", "Hi")
    assert (code, f"{source}:2: `shout` is not a helper" in shown) == (1, True)
    assert not (tmp_path / "templates").exists()


def test_long_comment_with_open_quotation_marks():
    """A search from each of the marks to the end of the comment would take minutes."""
    source = "{{!-- " + '\\"' * 200_000 + " --}}Hi"

    assert converted_text(source, "sendgrid", {}) == "Hi"
