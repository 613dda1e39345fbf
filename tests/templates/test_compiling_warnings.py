import pytest

from templates.compiling import compiled
from tidings.contracts.codes import Channel
from tidings.contracts.contents import Rendered
from tidings.contracts.email import RenderedEmail
from tidings.contracts.push import RenderedPush
from tidings.contracts.templates import CompiledTemplate
from tidings.templates.previews.advice import render_warnings

LINK = "{{ unsubscribe_url }}"


def warnings(
    template: CompiledTemplate, variables: dict[str, object] | None = None, *, required: bool = False
) -> dict[str, str]:
    result = Rendered(
        template_id="t", version=1, locales={Channel.EMAIL: "en"}, email=RenderedEmail(subject="s")
    )
    found = render_warnings(template, result, variables or {}, required_category=required)
    return {warning.field: warning.code for warning in found}


def test_good_template_has_no_warnings() -> None:
    """Both forms, a way out in each, and every variable used: nothing to say."""
    template = compiled(html=f"<p>{LINK}{{{{ a }}}}</p>", text="{{ preferences_url }}")
    assert warnings(template, {"a": 1}) == {}


def test_unused_variables_are_reported() -> None:
    """A value that no form and no partial uses is named, and so is one that the platform provides itself."""
    template = compiled({"m": "{{ b }}"}, text=f"{LINK}{{{{ a }}}}{{% import 'm' as m %}}")
    assert warnings(template, {"a": 1, "b": 1, "c": 1, "unsubscribe_url": "x"}) == {
        "$.variables.c": "unused_variable",
        "$.variables.unsubscribe_url": "unused_variable",
    }


def test_generated_text_is_no_mistake() -> None:
    """An email without a text gets no warning."""
    assert warnings(compiled(html=LINK)) == {}


def test_missing_unsubscribe_links_are_reported() -> None:
    """Each form of an email that a recipient may switch off needs a link; required ones need none."""
    template = compiled(html="<p>x</p>", text="x")
    assert warnings(template) == {
        "$.content.en.email.html": "missing_unsubscribe_link",
        "$.content.en.email.text": "missing_unsubscribe_link",
    }
    assert warnings(template, required=True) == {}


@pytest.mark.parametrize(
    ("tag", "words"),
    [
        ("*|FNAME|*", "(Mailchimp), which is sent unchanged. Write {{ fname|default(person|first_name) }}"),
        ("*|UNSUB|*", "Write {{ unsubscribe_url }}"),
        ("*|IF:VIP|*", "Write {% if … %}…{% endif %}"),
        ("%recipient.plan%", "(Mailgun), which is sent unchanged. Write {{ plan }}"),
        ("%%shoe_size%%", "(Salesforce), which is sent unchanged. Write {{ shoe_size }}"),
        (
            "<%asm_group_unsubscribe_raw_url%>",
            "(SendGrid), which is sent unchanged. Write {{ unsubscribe_url }}",
        ),
        ("<%asm_preferences_raw_url%>", "Write {{ preferences_url }}"),
        ("[Sender_Name]", "(SendGrid), which is sent unchanged. Write {{ Sender_Name|default(sender."),
        ('href="[unsubscribe]"', "Write {{ unsubscribe_url }}"),
        ("<%= user.name %>", "(ERB or EJS), which is sent unchanged. Write {{ user.name }}"),
        ('[[data:firstname:"you"]]', "(Mailjet), which is sent unchanged. Write {{ firstname"),
        ("https://a.bc@TrackLink", "(listmonk), which is sent unchanged. Write the address without it"),
        ("/%7B%7Btoken%7D%7D", "(a URL-encoded tag), which is sent unchanged. Write {{ token }}"),
        ("${plan}", "Write {{ plan }}"),
        ("{{ UnsubscribeURL }}", "(listmonk), which Tidings does not fill in. Write {{ unsubscribe_url }}"),
    ],
)
def test_merge_tags_of_other_services_are_reported(tag: str, words: str) -> None:
    """Merge tags that would be sent as they stand are reported, with their service and what to write."""
    template = compiled(subject=tag, text=LINK)
    result = Rendered(template_id="t", version=1, locales={Channel.EMAIL: "en"})
    (found,) = render_warnings(template, result, {}, required_category=False)
    assert (found.code, found.field) == ("merge_tag", "$.content.en.email.subject")
    assert words in found.message


@pytest.mark.parametrize(
    ("field", "source", "is_reported"),
    [
        ("html", '<a href="https://a.bc/?email={{ person.email }}">x</a>', True),
        ("html", '<a href="{{ site }}/orders?id={{ id }}&amp;to={{person.email|lower}}">x</a>', True),
        ("text", "Open https://a.bc/?email={{ person.email }}", True),
        ("html", '<a href="https://a.bc/?email={{ person.email|urlencode }}">x</a>', False),
        ("html", '<a href="https://a.bc/{{ person.email }}?email={{ email }}">{{ person.email }}</a>', False),
        ("html", '<a href="mailto:help@a.bc?cc={{ person.email }}">x</a>', False),
        ("markdown", "[x](https://a.bc/?email={{ person.email }})", False),
    ],
)
def test_unencoded_email_in_a_query_is_reported(field: str, source: str, is_reported: bool) -> None:
    """Only the recipient's address is certain to need `urlencode`, and Markdown adds the filter."""
    found = warnings(compiled(**{"text": "x", field: source}), required=True)
    assert found.get(f"$.content.en.email.{field}") == ("unencoded_email" if is_reported else None)


@pytest.mark.parametrize(
    ("forms", "is_reported"), [('"plik", "pliki", "plików"', True), ('"a, b", "c, d"', False)]
)
def test_pluralize_with_three_forms_is_reported(forms: str, is_reported: bool) -> None:
    """The filter takes two forms, and fails with a third."""
    found = warnings(compiled(text=f"{{{{ count|pluralize({forms}) }}}}"), required=True)
    assert [*found.values()] == ["not_compiled"] * is_reported


def test_ordinary_text_is_not_a_merge_tag() -> None:
    """Percentages, prices, style sheets and what a template tag says are left alone."""
    html = "<style>a{width:100%;height:100%}</style>50% off, 100%% sure, $5 {{ '${x} *|x|*' }} [1] a|b * c"
    assert warnings(compiled(html=html + LINK, text=html + LINK)) == {}


@pytest.mark.parametrize(("size", "is_reported"), [(102_400, False), (102_401, True)])
def test_html_that_gmail_clips_is_reported(size: int, is_reported: bool) -> None:
    """The limit is counted in bytes of the rendered html."""
    email = RenderedEmail(subject="s", html="é" * (size // 2) + "x" * (size % 2))
    result = Rendered(template_id="t", version=1, locales={Channel.EMAIL: "en"}, email=email)
    found = render_warnings(compiled(text=LINK), result, {}, required_category=False)
    assert [warning.code for warning in found] == ["html_too_large"] * is_reported


def test_oversized_pushes_are_reported() -> None:
    """A push of more than 4,096 bytes as JSON is too large, whatever field makes it so."""
    result = Rendered(
        template_id="t",
        version=1,
        locales={Channel.PUSH: "en"},
        push=RenderedPush(title="t", data={"k": "é" * 2_100}),
    )
    (found,) = render_warnings(compiled(text=LINK), result, {}, required_category=False)
    assert (found.code, found.field) == ("push_too_large", "$.content.en.push")


@pytest.mark.parametrize(
    ("filters", "is_reported"),
    [
        (r'replace("\n", "<br>")|safe', True),
        (r"replace('\r\n','<br />') | safe", True),
        (r'replace("\n", "<BR>")|safe', True),
        (r'replace("\n", "<br>")|safe if comment else title|e', True),
        (r'replace("\n", "<br>"|safe)', False),
        (r'e|replace("\n", "<br>")|safe', False),
    ],
)
def test_safe_after_line_breaks_is_reported(filters, is_reported):
    """This usual form lets the user's HTML through, so publishing warns."""
    found = warnings(compiled(html=f"<p>{{{{ comment|{filters} }}}}</p>", text="x"), required=True)
    assert [*found.values()] == ["not_compiled"] * is_reported
