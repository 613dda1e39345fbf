"""`tidings templates convert` keeps what a template is for: its category, secrets and contact fields."""

import json

import pytest

from support.commands import run_command
from tidings.cli.templates.files.folder import Folder
from tidings.cli.templates.local_template import LocalTemplate
from tidings.contracts.readings import READINGS
from tidings.rendering.schemas.marks import dotted, write_only_marks
from tidings.rendering.schemas.variables import check_variables

pytestmark = pytest.mark.expensive

LINK = '<a href="{{action_url}}">Open</a> <a href="{{support_url}}">Help</a>'
GENERAL = ("--category", "general")
NOBODY = {"name": None, "locale": None, "external_id": None}
ONLY_FIRST = {**NOBODY, "name": "Mary Ann", "first_name": "Mary Ann"}
ONLY_LAST = {**NOBODY, "name": "van Dam", "last_name": "van Dam"}
ADA = {**NOBODY, "name": "Ada Lovelace", "email": "ada@example.com"}


@pytest.fixture
def convert(tmp_path):
    """Converts an export of SendGrid or Postmark; returns the template and the command's output."""

    async def run(export, *options):
        (tmp_path / "export.json").write_text(json.dumps(export))
        folder = tmp_path / "templates"
        code, shown = await run_command(
            "templates",
            "convert",
            "--folder",
            str(folder),
            str(tmp_path / "export.json"),
            *(options or GENERAL),
        )
        assert code == 0, shown
        contents = Folder(folder).read()
        templates = [LocalTemplate.compile(name, contents) for name in contents.templates]
        return next(iter(templates), None), shown

    return run


def secrets_of(template):
    return sorted(map(dotted, write_only_marks(template.content.schema)))


def as_secrets(*names):
    return ["--category", "security", *(word for name in names for word in ("--secret", name))]


def sendgrid(name, html, subject="Hello", **version):
    return {"name": name, "versions": [{"active": 1, "subject": subject, "html_content": html, **version}]}


def postmark(alias, html, **fields):
    return {"Alias": alias, "Subject": "Hello", "HtmlBody": html, **fields}


async def test_nothing_is_guessed(tmp_path):
    """Without options, the files have no category and no secrets. With a category, `lint` passes."""
    (tmp_path / "password-reset.html").write_text(f"<title>Reset your password</title>{LINK}")
    folder = ("--folder", str(tmp_path / "templates"))
    about = tmp_path / "templates" / "password-reset" / "template.yaml"

    code, shown = await run_command("templates", "convert", *folder, str(tmp_path / "password-reset.html"))

    assert (code, about.read_text()) == (1, "default_locale: en\n")
    assert all(one in shown for one in ("has no category", "`security`", "--category", "--secret"))
    about.write_text("category: security\n")
    assert (await run_command("templates", "lint", *folder))[0] == 0


async def test_another_language_keeps_the_category(convert):
    """It needs no `--category`, and changes neither the category nor the secrets."""
    await convert(postmark("password-reset", LINK), "--category", "account", "--secret", "action_url")
    template, shown = await convert(postmark("password-reset", LINK), "--locale", "de")

    assert (template.content.category, template.content.schema is None) == ("account", False)
    assert "Category and secret variables: unchanged" in shown


async def test_invalid_category_is_rejected(tmp_path):
    """Nothing is written."""
    (tmp_path / "hi.html").write_text("<title>Hi</title>")
    where = ("--folder", str(tmp_path / "templates"), str(tmp_path / "hi.html"))
    code, shown = await run_command("templates", "convert", *where, "--category", "My News")

    assert (code, "--category" in shown, (tmp_path / "templates").exists()) == (2, True, False)


@pytest.mark.parametrize(
    ("html", "variables", "text"),
    [
        ("{{first_name}}|{{last_name}}|{{email}}", {"person": ADA}, "Ada|Lovelace|ada@example.com"),
        ("{{first_name}}", {"person": {**ADA, "first_name": "Mary Ann"}}, "Mary Ann"),
        ("{{first_name}}", {"person": {**ADA, "first_name": None}}, "Ada"),
        ('{{insert first_name "default=you"}} {{last_name}}', {"person": ONLY_LAST}, "you van Dam"),
        ("*|IF:FNAME|**|FNAME|**|ELSE:|*you*|END:IF|*", {"person": ONLY_LAST}, "you"),
        ("[{{ .Subscriber.FirstName }}]", {"person": ONLY_LAST}, "[]"),
        ("{{first_name}}|{{last_name}}", {"person": ONLY_FIRST}, "Mary Ann|"),
        ("{{first_name}}", {"person": ADA, "first_name": "Bo"}, "Bo"),
        ("{{first_name}}", {"person": ADA, "first_name": None}, "Ada"),
        ("[{{first_name}}{{last_name}}{{name}}{{email}}{{city}}]", {"person": NOBODY}, "[]"),
        ("{{#if first_name}}{{first_name}}{{else}}you{{/if}}", {"person": ADA}, "Ada"),
        ("{{#if first_name}}{{first_name}}{{else}}you{{/if}}", {"person": NOBODY}, "you"),
        ('{{insert first_name "default=you"}}', {"person": ADA}, "Ada"),
        ('{{insert first_name "default=you"}}', {"person": NOBODY}, "you"),
        ('{{{insert last_name "default=you"}}}', {"person": {"name": "A <i>"}}, "<i>"),
        ('a {{~insert last_name "default=you"}}', {"person": ADA}, "aLovelace"),
        ('{{insert first_name "default=you"}} {{first_word_1}}', {"person": ADA, "first_word_1": 1}, "Ada 1"),
        ("{{length first_name}}{{lookup o last_name}}", {"person": ADA, "o": {"Lovelace": "!"}}, "3!"),
        ("{{#and first_name last_name email name}}all{{/and}}", {"person": ADA}, "all"),
        ("{{#and first_name last_name city name}}all{{else}}some{{/and}}", {"person": ADA}, "some"),
        ("{{#or city country postal_code first_name}}one{{/or}}", {"person": ADA}, "one"),
        (
            "{{#if a}}{{#if b}}1{{/if}}{{else notEquals first_name last_name}}2{{/if}}",
            {"person": ADA},
            "2",
        ),
        ("{{#each l}}[{{a.b.c.d.e.f}}]{{/each}}", {"l": [{}, {"a": {"b": {}}}]}, "[][]"),
        ("{{#if a.b.c.d.e}}{{a.b.c.d.e}}{{/if}}", {"a": {"b": {"c": {"d": {"e": 1}}}}}, "1"),
        ("{{#if a.b.c.d.e}}1{{else}}none{{/if}}", {}, "none"),
        ("{{#each l}}[{{name}}] {{@root.name}}{{/each}}", {"person": ADA, "l": [{}]}, "[] Ada Lovelace"),
        ("{{#name}}Hi {{.}}{{/name}}<!-- {{{ pm:unsubscribe }}} -->", {"person": ADA}, "Hi Ada Lovelace"),
        ("{{person}}[{{name}}]", {"person": "Bo"}, "Bo[]"),
        ("{{Sender_Name}} [Sender_Name]", {"sender": {"name": "Shop"}}, "Shop Shop"),
        (
            "{{ .Subscriber.FirstName }} {{ .Subscriber.Attribs.plan }}",
            {"person": {**ADA, "plan": 2}},
            "Ada 2",
        ),
    ],
)
async def test_contact_fields_come_from_the_recipient(tmp_path, html, variables, text):
    """A contact's fields are filled in for each recipient, unless the request has the variable."""
    (tmp_path / "hi.html").write_text(f"<p>{html}</p>")
    folder = tmp_path / "templates"
    await run_command(
        "templates",
        "convert",
        "--folder",
        str(folder),
        str(tmp_path / "hi.html"),
        "--subject",
        "Hi",
        *GENERAL,
    )

    template = LocalTemplate.compile("hi", Folder(folder).read())

    rendered = template.render("en", variables)
    assert rendered.email.text.strip() == text
    assert [one.message for one in rendered.warnings if one.code == "not_compiled"] == []


async def test_subject_with_a_default_passes_lint(tmp_path):
    """The command writes nothing that `lint` calls too complex."""
    (tmp_path / "hi.html").write_text("<p>Hi</p>")
    folder = ("--folder", str(tmp_path / "templates"))
    subject = ("--subject", 'For {{insert first_name "default=you"}}')
    await run_command("templates", "convert", *folder, str(tmp_path / "hi.html"), *subject, *GENERAL)

    code, shown = await run_command("templates", "lint", *folder)

    assert (code, "1 template" in shown, "too complex" in shown) == (0, True, False)


async def test_contact_fields_are_printed_and_leave_the_sample(convert):
    """The test data's name cannot become everyone's name, and address parts without a value are named."""
    data = json.dumps({"first_name": "Test", "offer": "Tea"})
    html = "Hi {{first_name}}, {{offer}} {{Sender_Address}}, {{Sender_City}}"
    template, shown = await convert(sendgrid("News", html, test_data=data))

    assert template.content.sample == {"offer": "Tea"}
    assert "first_name from person.first_name" in shown
    assert "Sender_Address from sender.postal_address" in shown
    assert "has Sender_City, which Tidings does not fill in" in shown


@pytest.mark.parametrize("generation", ["legacy", "dynamic"])
async def test_legacy_template_gets_a_warning(convert, generation):
    """The placeholders of SendGrid's legacy templates cannot be recognised, so the command says so."""
    _, shown = await convert(sendgrid("Old", "Hi -name-") | {"generation": generation})

    assert ("is a legacy template of SendGrid" in shown) == (generation == "legacy")


@pytest.mark.parametrize(
    ("html", "tags"),
    [
        ('Hi -name-, <a href="-link-">%plan%</a> -order_id-', "-name-, -link-, %plan%, -order_id-"),
        ('<p style="-webkit-box:0;width:50%">tea -or- a-name-b /%c3%a4%e2%80 <!--name--></p>', None),
        ('<a href="<%asm_global_unsubscribe_raw_url%>">Leave</a> <%body%>', "%body%"),
    ],
)
async def test_legacy_placeholders_are_named(convert, html, tags):
    """They are found without the export's word, and prose, styles, addresses and converted tags are not."""
    _, shown = await convert(sendgrid("Old", html))

    assert f"has {tags}, which recipients see unchanged" in shown if tags else "see unchanged" not in shown


@pytest.mark.parametrize("secrets", [[], ["kennwort"], ["action_url", "kennwort"]])
async def test_option_marks_secrets(convert, secrets):
    """Exactly the variables that `--secret` names become secret."""
    template, _ = await convert(postmark("password-reset", LINK + "{{kennwort}}"), *as_secrets(*secrets))

    assert (template.content.category, secrets_of(template)) == ("security", secrets)


@pytest.mark.parametrize(
    ("html", "secret", "variables", "faulty"),
    [
        (LINK, "action_url", {"action_url": "https://x.example"}, []),
        (LINK, "action_url", {"actionurl": "https://x.example"}, ["action_url"]),
        (LINK, "action_url", {"action_url": ""}, ["action_url"]),
        (LINK, "action_url", {"action_url": None}, ["action_url"]),
        ('<a href="{{{reset_url}}}">Go</a>', "reset_url", {}, ["reset_url"]),
        ("{{reset.url}}", "reset.url", {"reset": {}}, ["reset.url"]),
        ("{{code}}", "code", {"code": 123456}, []),
        ("{{#if code}}{{code}}{{else}}{{link}}{{/if}}", "code", {}, []),
        ('{{insert code "default=none"}}', "code", {}, []),
    ],
)
async def test_printed_secrets_are_required(convert, html, secret, variables, faulty):
    """A reset cannot be sent with an empty link, but a secret in a condition may be missing."""
    template, _ = await convert(sendgrid("a", html), *as_secrets(secret))

    faults = check_variables(template.content.schema, variables)
    assert [fault.path.removeprefix("$.variables.") for fault in faults] == faulty


async def test_sample_gets_the_required_secrets(convert):
    """Test data without a required secret would not match the schema, and could not be published."""
    data = json.dumps({"code": "A1", "token": "", "plan": "Pro"})
    template, _ = await convert(
        sendgrid("a", "{{code}} {{token}} {{reset.url}}", test_data=data),
        *as_secrets("code", "token", "reset.url"),
    )

    examples = {"token": "123456", "reset": {"url": "https://example.com"}}
    assert template.content.sample == {"code": "A1", "plan": "Pro", **examples}


async def test_secret_inside_a_layout_is_required(convert):
    """The block that the layout surrounds is not a condition."""
    await convert(postmark("base", "{{{ @content }}}", TemplateType="Layout"))
    template, shown = await convert(postmark("a", LINK, LayoutTemplate="base"), *as_secrets("action_url"))

    assert template.content.schema["required"] == ["action_url"]
    assert "Required: action_url." in shown


@pytest.mark.parametrize(("name", "is_said"), [("password-reset", True), ("our-password-reset", False)])
async def test_id_of_a_ready_made_template(convert, name, is_said):
    """The command says that pushing replaces the ready-made template, and how to keep it."""
    _, shown = await convert(postmark(name, LINK))

    assert ("Pushing replaces that template" in shown, "rename the folder" in shown) == (is_said, is_said)


async def test_misspelt_secret_is_rejected(tmp_path):
    """The template is not written, because its secret would be readable."""
    (tmp_path / "hi.html").write_text("<title>Hi</title>{{kennwort}}")
    where = ("--folder", str(tmp_path / "templates"), str(tmp_path / "hi.html"))
    code, shown = await run_command("templates", "convert", *where, "--secret", "kenwort")

    assert (code, "has no variable kenwort" in shown, (tmp_path / "templates").exists()) == (1, True, False)


OFFER = (
    "{{#if vip}}VIP{{else}}Regular{{/if}} {{#greaterThan Seats 10}}big{{else}}small{{/greaterThan}} {{Seats}}"
)
CUSTOMER = {**ADA, "vip": True, "seats": 25, "birthday": "03/14"}
IMPORTED = {
    **ADA,
    "vip": "false",
    "seats": "25",
    READINGS: {"vip": {"boolean": False}, "seats": {"number": 25}},
}


@pytest.mark.parametrize(
    ("html", "category", "variables", "text"),
    [
        (OFFER, "marketing", {"person": CUSTOMER}, "VIP big 25"),
        (OFFER, "product-news", {"person": CUSTOMER}, "VIP big 25"),
        (OFFER, "marketing", {"person": IMPORTED}, "Regular big 25"),
        (OFFER, "marketing", {"person": CUSTOMER, "vip": False, "Seats": 2}, "Regular small 2"),
        (OFFER, "marketing", {"person": ADA}, "Regular small"),
        (OFFER, "transactional", {"person": CUSTOMER}, "Regular small"),
        (
            '{{insert seats "default=no"}} {{insert plan "default=no"}}',
            "marketing",
            {"person": CUSTOMER},
            "25 no",
        ),
        ("{{#vip}}VIP{{/vip}}<!-- {{{ pm:unsubscribe }}} -->", "marketing", {"person": CUSTOMER}, "VIP"),
        ("*|BIRTHDAY|* *|IF:SEATS > 10|*big*|END:IF|*", "marketing", {"person": CUSTOMER}, "03/14 big"),
        ("[*|BIRTHDAY|**|IF:SEATS > 10|*big*|END:IF|*]", "marketing", {"person": ADA}, "[]"),
    ],
)
async def test_custom_fields_come_from_the_recipient(tmp_path, html, category, variables, text):
    """In a newsletter, a variable is the recipient's attribute, unless the request has it."""
    (tmp_path / "hi.html").write_text(f"<p>{html}</p>")
    folder = tmp_path / "templates"
    where = ("--folder", str(folder), str(tmp_path / "hi.html"))
    await run_command("templates", "convert", *where, "--subject", "Hi", "--category", category)

    template = LocalTemplate.compile("hi", Folder(folder).read())

    assert template.render("en", variables).email.text.strip() == text


async def test_variables_that_nothing_fills_in_are_named(convert):
    """Lists and the values that Mailchimp makes itself are not fields of a contact."""
    html = "*|BIRTHDAY|* *|ARCHIVE|* *|CURRENT_YEAR|* {{#each teas}}{{name}}{{/each}} *|UNSUB|*"
    html += '{{insert last_name "default=friend"}}'
    _, shown = await convert(sendgrid("News", html), "--category", "marketing")

    assert "birthday from person.birthday" in shown
    assert "Nothing fills in: archive, current_year, teas." in shown


async def test_company_in_a_layout_is_the_sender(convert):
    """The footer of Postmark's layout shows the sender, and its other variables are named."""
    layout = "{{product_name}} {{{ @content }}} {{company_name}}, {{company_address}}"
    await convert(postmark("base", layout, TemplateType="Layout"))
    template, shown = await convert(postmark("receipt", "Paid", LayoutTemplate="base"))

    sender = {"name": "Shop", "postal_address": "1 High St"}
    assert template.render("en", {"sender": sender}).email.text.strip() == "Paid Shop, 1 High St"
    assert "Nothing fills in: product_name." in shown


@pytest.mark.parametrize("export", [sendgrid, postmark])
@pytest.mark.parametrize("name", ["first_name", "name", "bio"])
async def test_fields_of_recipients_are_never_html(convert, export, name):
    """In triple braces, a request's value is HTML, but the recipient's field in its place stays text."""
    template, shown = await convert(export("news", f"<p>[{{{{{{{name}}}}}}}]</p>"), "--category", "marketing")
    person = {**ADA, "name": "<i>Ada", "bio": "<i>Ada"}

    assert "[&lt;i&gt;Ada]" in template.render("en", {"person": person}).email.html
    assert "[<b>Bo</b>]" in template.render("en", {"person": person, name: "<b>Bo</b>"}).email.html
    assert f"{name} from person." in shown
