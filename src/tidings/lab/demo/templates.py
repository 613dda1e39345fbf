"""The templates of the story."""

from typing import Final

from tidings.cli.setup.templates import ready_made
from tidings.contracts.contents import LocalContent
from tidings.contracts.email import EmailContent
from tidings.contracts.templates import TemplateContent

WELCOME: Final = "demo-welcome"
NEWSLETTER: Final = "demo-newsletter"
CODE: Final = "demo-code"
ORDER: Final = "demo-order"

_ORDER_BODY: Final = """\
{% extends "email-layout" %}
{% block title %}Your order {{ order.number }}{% endblock %}
{% block body %}
<mj-text mj-class="title">Thank you, {{ name }}</mj-text>
<mj-text>We have your order {{ order.number }}, and will write again when it is on its way.</mj-text>
<mj-text>Total: <strong>{{ order.total }} €</strong></mj-text>
NOTE
{% endblock %}
{% block foot %}A question about this order? Reply to this email.{% endblock %}
"""


def first_templates() -> dict[str, TemplateContent]:
    """The shop's first templates: three ready-made ones and one of its own."""
    ours = ready_made().templates
    return {
        WELCOME: ours["welcome"],
        NEWSLETTER: ours["digest"],
        CODE: ours["one-time-code"],
        ORDER: order_template(),
    }


def order_template(note: str = "") -> TemplateContent:
    """The confirmation of an order, with a further paragraph if there is a `note`."""
    body = _ORDER_BODY.replace("NOTE", note)
    email = EmailContent(subject="Your order {{ order.number }}", mjml=body)
    return TemplateContent(content={"en": LocalContent(email=email)}, category="transactional")
