"""The email of single requests: Markdown with the recipient's name and a link, as the manual teaches it."""

import msgspec

from tidings.contracts.senders import Brand, default_sender_variable
from tidings.contracts.templates import TemplateContent
from tidings.templates.compiling.rules import compile_checked
from tidings.templates.previews.rendered import preview_email

TEMPLATE_ID = "welcome-again"
_MARKDOWN = """Hi {{ person|first_name or "there" }},

Your account is ready. Choose a password, and invite your team. You can change **your plan** at any time.

[Get started]({{ link }})

If you have a question, reply to this email. We respond within one working day.
"""
_EMAIL = {"subject": 'Welcome, {{ person|first_name or "friend" }}', "markdown": _MARKDOWN}
TEMPLATE = {"category": "transactional", "content": {"en": {"email": _EMAIL}}}


def variables_for(request: object = "") -> dict[str, str]:
    """Each request has its own link, so that no two emails share a rendering."""
    return {"link": f"https://example.com/start/{request}"}


def sources_for_peers() -> dict[str, str]:
    """The subject, text and HTML that Tidings sends, with `name` and `link` as tags of Django and Jinja."""
    content = msgspec.convert(TEMPLATE, TemplateContent)
    template = compile_checked(content, {}).template(TEMPLATE_ID, 1, content)
    provided = {"person": {"name": "Ada"}, "sender": default_sender_variable(Brand(), "Tidings", None)}
    variables = variables_for()
    email = preview_email(template, variables, "en", provided)
    parts = {"subject": email.subject, "text": email.text, "html": email.html}
    return {
        name: text.replace("Ada", "{{ name }}").replace(variables["link"], "{{ link }}")
        for name, text in parts.items()
    }
