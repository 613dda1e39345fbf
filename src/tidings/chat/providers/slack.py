"""Slack's incoming webhooks, and services that imitate them, such as Mattermost.

https://docs.slack.dev/messaging/sending-messages-using-incoming-webhooks/

Slack shows `blocks`, and `text` only in notifications. Imitations get `text` alone. Slack may show a warning
sign after a click on a button, if the app has no interactivity URL.
"""

from http import HTTPStatus

from tidings.chat.providers.http import JsonChatProvider, OutboundChat, Verdict, gone, is_success, rejection
from tidings.chat.providers.slack_forms import SLACK, Slack, form_at
from tidings.chat.providers.texts import FIELD, Draft, host_of
from tidings.chat.targets import OpenDestination, Pace
from tidings.contracts.codes import ErrorOwner
from tidings.delivery.providers.http import AcceptedMessage, ApiReply
from tidings.delivery.providers.statuses import owner_of_status

HEADER_CHARS = 150
SECTION_CHARS = 3_000
BUTTON_CHARS = 75
NAME_CHARS, VALUE_CHARS = 200, 1_799
"""With a line break between them, these are the 2,000 characters of a section's field."""
FIELDS_AND_BODY_CHARS = 8_000
"""Slack rejects long blocks, but does not document their limit."""
TEXT_CHARS = 4_000
_GONE = frozenset(
    {
        "channel_is_archived",
        "channel_not_found",
        "invalid_token",
        "no_active_hooks",
        "no_service",
        "no_service_id",
        "no_team",
        "team_disabled",
        "user_not_found",
    }
)
_FORBIDDEN = frozenset({"action_prohibited", "posting_to_general_channel_denied"})
_NO_HOOK = frozenset({"web.incoming_webhook.invalid.app_error", "web.incoming_webhook.general.app_error"})
"""Mattermost's errors with 400 for a deleted webhook. It also uses them if its database fails."""


class SlackProvider(JsonChatProvider):
    """Posts a header, a section, one with the `fields`, the link and buttons."""

    name = "slack"
    documented = _GONE | _FORBIDDEN | {"invalid_blocks", "invalid_payload", "no_text", "rate_limited"}

    def paces(self, _target: OpenDestination) -> list[Pace]:
        """One a second (https://docs.slack.dev/apis/web-api/rate-limits/)."""
        return [Pace(1, 1)]

    def _build_payload(self, draft: Draft, outbound: OutboundChat) -> object:
        form = form_at(outbound.target.address)
        if not form.reads_blocks:
            return {
                "text": _format_without_blocks(draft, form),
                "parseUrls": False,
            }  # Rocket.Chat would load previews

        def plain(part: str, text: str, limit: int) -> object:
            escaped = draft.escaped(part, text, limit, SLACK.escaped)
            return {"type": "plain_text", "text": escaped, "emoji": False}

        blocks: list[object] = [{"type": "header", "text": plain("title", draft.title, HEADER_CHARS)}]
        if draft.body.strip():
            blocks.append({"type": "section", "text": plain("body", draft.body, SECTION_CHARS)})
        facts = draft.fit_facts(
            draft.body,
            FIELDS_AND_BODY_CHARS,
            lambda one: len(SLACK.escaped(one)),
            longest_name=NAME_CHARS,
            longest_value=VALUE_CHARS,
        )
        if fields := [plain(FIELD, f"{name}\n{value}", SECTION_CHARS) for name, value in facts]:
            blocks.append({"type": "section", "fields": fields})
        blocks += [
            {"type": "section", "text": {"type": "mrkdwn", "text": line, "verbatim": True}}
            for line in draft.link_lines(draft.untitled_link(), lambda _, url: SLACK.link(host_of(url), url))
        ]
        if buttons := [
            {"type": "button", "text": plain("title of a button", one.title, BUTTON_CHARS), "url": one.link}
            for one in draft.actions
        ]:
            blocks.append({"type": "actions", "elements": buttons})
        # In Slack, this is only a preview, so its changes are not named.
        text = _format_without_blocks(Draft(outbound.content) if form is SLACK else draft, form)
        # A preview would open the link, which may only work once.
        return {"text": text, "blocks": blocks, "unfurl_links": False, "unfurl_media": False}

    def _interpret_reply(self, reply: ApiReply, url: str) -> Verdict:
        if is_success(reply):
            return AcceptedMessage(None) if form_at(url).confirms(reply) else None
        if owner_of_status(reply.status) in {ErrorOwner.OUTAGE, ErrorOwner.THROTTLE, ErrorOwner.AMBIGUOUS}:
            return None
        if reply.text in _GONE:
            return gone(reply.text)
        no_hook = reply.status == HTTPStatus.BAD_REQUEST and reply.field("id") in _NO_HOOK
        return rejection(ErrorOwner.RECIPIENT, reply.text) if no_hook or reply.text in _FORBIDDEN else None


def _format_without_blocks(draft: Draft, form: Slack) -> str:
    """The whole message without blocks."""
    links = draft.link_lines(
        [*draft.untitled_link(), *draft.actions],
        lambda label, url: form.inert(label) + form.link(host_of(url), url),
    )
    room = TEXT_CHARS - sum(len(line) + 1 for line in links)
    words = f"{draft.title}\n{draft.body}".strip()
    text = draft.fit_with_facts(words, room, lambda one: len(form.inert(one)))
    return "\n".join([form.inert(text), *links])
