"""Chat messages in templates: their links and buttons."""

import pytest

from tidings.contracts.secrets import HIDDEN

ORDER = {"title": "Order {{ name }}", "actions": [{"title": "Open", "link": "{{ url }}"}]}


@pytest.fixture
def render(templates, fresh_id):
    """Publishes a template with a chat message, and renders it with these variables."""

    async def publish_and_render(chat=ORDER, **variables):
        name = fresh_id()
        published = await templates.post(
            "/templates", json={"id": name, "category": "general", "content": {"en": {"chat": chat}}}
        )
        assert published.status_code == 201, published.text
        return await templates.post(
            f"/templates/{name}/render", json={"variables": {"name": "7", **variables}}
        )

    return publish_and_render


async def test_texts_stay_as_they_are(render):
    """Markup in values is not escaped, and a long text is not cut, because each provider does that itself."""
    name = "<!everyone> & *שלום* " * 500
    rendered = (await render(name=name, url=" https://example.com/ü?a=1&b=2\n")).json()
    button = {"title": "Open", "link": "https://example.com/ü?a=1&b=2"}
    assert rendered["chat"] == {"title": f"Order {name}", "body": "", "link": None, "actions": [button]}


@pytest.mark.parametrize(
    "url",
    [
        "javascript:alert(1)",
        "/orders/7",
        "https:///orders",
        "https://example.com/a b",
        "https://example.com/a\nb",
        "https://example.com/a\u00a0b",
        "https://example.com/\u202egro",
        "https://example.com\\@example.org",
        "https://example.com/".ljust(2_001, "x"),
    ],
    ids=lambda url: ascii(url[:30]),
)
async def test_invalid_link_from_a_variable(render, url):
    """The error names the field, but not the link, which can be secret."""
    (error,) = (await render(url=url)).json()["errors"]
    assert error["field"] == "$.content.en.chat.actions[0].link"
    assert url not in error["message"]


async def test_invalid_fixed_link(templates, fresh_id):
    """A link without variables is checked when the template is published."""
    content = {"en": {"chat": {"title": "Hello", "link": "example.com"}}}
    answer = await templates.post(
        "/templates", json={"id": fresh_id(), "category": "general", "content": content}
    )
    assert [one["field"] for one in answer.json()["errors"]] == ["$.content.en.chat.link"]


async def test_button_without_a_link_is_left_out(render):
    """A template can show a button to some recipients only."""
    assert (await render(url="")).json()["chat"]["actions"] == []


async def test_hidden_link(render):
    """The content of a notification can still be read if its link is secret."""
    assert (await render(url=HIDDEN)).json()["chat"]["actions"][0]["link"] == f"https://{HIDDEN}"


async def test_empty_title(render):
    """A message whose title is rendered empty is rejected."""
    (error,) = (await render({"title": "{{ name }}"}, name=" ")).json()["errors"]
    assert error["field"] == "$.content.en.chat.title"


async def test_fields(render):
    """Names and values are templates, a number is its digits, and a field that renders empty is left out."""
    fields = [
        {"name": "Order {{ name }}", "value": "{{ cents|currency('JPY', minor=true) }}"},
        {"name": "Coupon", "value": "{{ coupon|default('') }}"},
        {"name": "Seats", "value": 3},
    ]
    chat = {"title": "Paid", "fields": fields}
    shown = (await render(chat, cents=4500)).json()["chat"]["fields"]
    assert shown == [{"name": "Order 7", "value": "¥4,500"}, {"name": "Seats", "value": "3"}]


async def test_value_without_a_name(render):
    """A value is not dropped because its name renders empty. The error names the field."""
    answer = await render({"title": "Paid", "fields": [{"name": "{{ name }}", "value": "3"}]}, name=" ")
    assert answer.json()["errors"][0]["field"] == "$.content.en.chat.fields[0].name"
