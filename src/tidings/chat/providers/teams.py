"""Microsoft Teams, through a workflow with the trigger "When a Teams webhook request is received".

https://learn.microsoft.com/en-us/connectors/teams/#microsoft-teams-webhook

The workflow responds with 202 before it posts. A card that is too large, or comes too early, is lost without
an error, so both limits are kept here. Microsoft documents no response for a workflow that is gone.
"""

import re
from http import HTTPStatus

import msgspec

from tidings.chat.providers.http import JsonChatProvider, OutboundChat, Verdict, is_success, rejection
from tidings.chat.providers.texts import Draft, host_of, utf16_units
from tidings.chat.targets import OpenDestination, Pace
from tidings.contracts.codes import ErrorOwner
from tidings.delivery.providers.http import AcceptedMessage, ApiReply, text_of
from tidings.delivery.providers.statuses import owner_of_status

MESSAGE_BYTES = 27_000
"""The limit is "approximately 28 KB"."""
TITLE_CHARS, BUTTON_CHARS = 500, 80
"""Teams has no such limits. They leave room for the body."""
LINKS_BYTES = 8_000
"""The room that the `fields` leave for links and buttons."""
_NOT_RUNNING = frozenset({"WorkflowNotFound", "WorkflowTriggerIsNotEnabled"})
_OWN_HOST = re.compile(r"\.(office(365)?|logic\.azure|powerplatform)\.com$")
_CONNECTOR_ERROR = re.compile(r"Microsoft Teams endpoint returned HTTP error ([45][0-9]{2})")
_BETWEEN_BRACES = re.compile(r"(?<=\{)(?=\{(?:DATE|TIME))")


class TeamsProvider(JsonChatProvider):
    """Posts an Adaptive Card. Each text is a `TextRun`, because `TextBlock` and `FactSet` read Markdown."""

    name = "teams"
    documented = _NOT_RUNNING | {"InvalidRequestContent", "WorkflowRequestsThrottled"}

    def paces(self, _target: OpenDestination) -> list[Pace]:
        """The limit of the Teams connector for the Flow bot."""
        return [Pace(25, 300)]

    def _build_payload(self, draft: Draft, _outbound: OutboundChat) -> object:
        title = _build_paragraph(draft.fit("title", draft.title, TITLE_CHARS), size="Medium", weight="Bolder")
        links = [(host_of(draft.link), draft.link)] if draft.link else []
        links += [
            (draft.fit("title of a button", one.title, BUTTON_CHARS), one.link) for one in draft.actions
        ]
        room = MESSAGE_BYTES - LINKS_BYTES - _count_bytes(title)
        facts = draft.fit_facts(draft.body, room, lambda text: _count_bytes(_build_fact(text, "")))
        fields = [_build_fact(name, value) for name, value in facts]

        def message(body: str) -> object:
            card = {
                "$schema": "http://adaptivecards.io/schemas/adaptive-card.json",
                "type": "AdaptiveCard",
                "version": "1.4",
                "body": [title, _build_paragraph(body), *fields] if body.strip() else [title, *fields],
                "actions": [{"type": "Action.OpenUrl", "title": label, "url": url} for label, url in links],
            }
            attachment = {"contentType": "application/vnd.microsoft.card.adaptive", "content": card}
            return {"type": "message", "attachments": [attachment]}

        while _count_bytes(message("…")) > MESSAGE_BYTES:
            links.pop()
            draft.changes["a long link was left out"] = None
        return message(draft.fit("body", draft.body, MESSAGE_BYTES, lambda body: _count_bytes(message(body))))

    def _interpret_reply(self, reply: ApiReply, url: str) -> Verdict:
        run = reply.headers.get("x-ms-workflow-run-id")
        if reply.status == HTTPStatus.ACCEPTED or (run and is_success(reply)):
            return AcceptedMessage(run, ": the workflow has started, and does not report whether it posts")
        if is_success(reply):  # an old connector responds with a number, or with an error in its text
            if failed := _CONNECTOR_ERROR.search(reply.text):
                return rejection(owner_of_status(int(failed[1])), reply.text)
            is_sent = reply.text.isdigit() if _OWN_HOST.search(host_of(url)) else reply.text[0] != "<"
            return AcceptedMessage(None) if is_sent else None
        error = reply.members.get("error")
        if isinstance(error, dict) and (code := text_of(error, "code")) in _NOT_RUNNING:
            return rejection(ErrorOwner.RECIPIENT, f"{code}: {text_of(error, 'message')}")
        return None


def _build_paragraph(text: str, **style: str) -> object:
    return {"type": "RichTextBlock", "inlines": _build_runs(text, **style)}


def _build_fact(name: str, value: str) -> object:
    runs = [*_build_runs(f"{name}: ", weight="Bolder"), *_build_runs(value)]
    return {"type": "RichTextBlock", "spacing": "Small", "inlines": runs}


def _build_runs(text: str, **style: str) -> list[object]:
    # A run would replace `{{DATE(…)}}` with a date, but not across two runs.
    return [{"type": "TextRun", "text": part, **style} for part in _BETWEEN_BRACES.split(text)]


def _count_bytes(message: object) -> int:
    """The size in UTF-8 or in UTF-16, whichever is larger: Microsoft does not say which one counts here."""
    encoded = msgspec.json.encode(message)
    return max(len(encoded), 2 * utf16_units(encoded.decode()))
