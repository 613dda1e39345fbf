"""Options for the content, recipient, channels and time of a notification."""

from collections.abc import Collection, Sequence
from datetime import datetime
from typing import Any

import click
import msgspec

from tidings.cli.errors import CannotContinue
from tidings.cli.notifications.inline import INLINE_OPTIONS, OF_INLINE, inline_content
from tidings.cli.options import EnumChoice, Option, user_option, wanted_options
from tidings.contracts.codes import Channel, Priority, Reached
from tidings.contracts.email import EmailOptions
from tidings.contracts.notifications import FOLLOWERS, Fallback, NewNotification
from tidings.contracts.recipients import Recipient, To
from tidings.contracts.schedules import NewSchedule, RecurringNotification
from tidings.kit.formats.time_suffixes import strip_zone_suffix

MOMENT = "2027-01-31T09:00:00Z or 2027-01-31T09:00:00+01:00"
WALL = "2027-01-31T09:00:00"

CHANNELS = EnumChoice(Channel)

request_id_option = click.option(
    "--request-id", metavar="ID", help="Idempotency key. With the same key, the command is safe to run again."
)
current_address_option = click.option(
    "--to-current-address/--to-original-address",
    default=None,
    callback=lambda _context, _option, chosen: msgspec.UNSET if chosen is None else chosen,
    help="Send to the user's current address, or to the one in the request. If the two differ, you have "
    "to choose.",
)


def variable_options(purpose: str) -> list[Option]:
    """The options `variables` and `json_variables`, for `parse_variables`. `purpose` is the help of --var."""
    return [
        click.option(
            "--var", "variables", multiple=True, metavar="KEY=VALUE", help=f"{purpose} Can be repeated."
        ),
        click.option(
            "--variables",
            "json_variables",
            metavar="JSON",
            help="Values of any type, as a JSON object. --var overrides them.",
        ),
    ]


def parse_variables(pairs: Sequence[str], json_variables: str | None = None) -> dict[str, Any]:
    """The values of a JSON object, and the texts of `key=value` words."""
    parsed = parse_object(json_variables, "--variables")
    for pair in pairs:
        key, found, value = pair.partition("=")
        if not (key and found):
            raise CannotContinue(f"--var {pair} must be key=value, for example --var name=Ada.")
        parsed[key] = value
    return parsed


def parse_object(text: str | None, option: str) -> dict[str, Any]:
    """The JSON object in an option; an empty one if the option is not given."""
    try:
        return {} if text is None else msgspec.json.decode(text, type=dict[str, Any])
    except (msgspec.DecodeError, UnicodeError, RecursionError) as error:
        message = f'{option} must be a JSON object, for example \'{{"name": "Ada"}}\': {error}.'
        raise CannotContinue(message) from None


def notification_fields(
    other_channels: Collection[Channel] = (),
    *,
    channel: Channel | None,
    variables: tuple[str, ...],
    json_variables: str | None,
    sender: str | None,
    **rest: Any,  # noqa: ANN401 - click's options
) -> dict[str, Any]:
    """The fields of a notification from `field_options`. Options with the name of a field need no code."""
    inline = {name: rest.pop(name) for name in OF_INLINE}
    content = inline_content({*filter(None, [channel]), *other_channels}, **inline)
    if content is None and rest["template_id"] is None:
        raise click.UsageError("Add the content: --template, or --subject and --text, or --title.")
    return {
        "channel": channel,
        "variables": parse_variables(variables, json_variables),
        "email": None if sender is None else EmailOptions(sender=sender),
        "content": content,
        **rest,
    }


def _build_notification(*, followers: bool, **asked: Any) -> NewNotification:  # noqa: ANN401 - click's options
    if asked["send_at"] is not None and asked["send_at_local"] is not None:
        raise click.UsageError("Use either --send-at or --send-at-local.")
    if asked["dedupe_seconds"] is not None and asked["dedupe_key"] is None:
        raise click.UsageError("--dedupe-seconds also needs a --dedupe-key.")
    if followers and (asked["topic"] is None or asked["to"] or asked["external_ids"] or asked["user_id"]):
        raise click.UsageError("--followers needs a --topic, and no other recipient.")
    fields = _addressed_fields(**asked)
    if followers:
        fields["to"] = FOLLOWERS
    elif (fields["to"] is None) == (fields["user_id"] is None):
        raise click.UsageError(
            "Add the recipient: either --to ada@example.com or --user ID, or a --topic with --followers."
        )
    return NewNotification(**{name: value for name, value in fields.items() if value is not None})


def _build_schedule(**asked: Any) -> NewSchedule:  # noqa: ANN401 - click's options
    own = {name: asked.pop(name) for name in ("rrule", "start_at_local", "time_zone", "name")}
    fields = _addressed_fields(**asked)
    if isinstance(fields["to"], list) or (fields["to"] is None) == (fields["user_id"] is None):
        raise click.UsageError("A schedule has one recipient: --to, --external-id or --user.")
    return NewSchedule(notification=RecurringNotification(**fields), **own)


def _addressed_fields(
    *,
    channel: Channel | None,
    to: tuple[str, ...],
    external_ids: tuple[str, ...],
    also: tuple[Channel, ...],
    fallback: Channel | None,
    fallback_after: int | None,
    fallback_unless: Reached | None,
    fill_unsubscribe_url: bool | None,
    **rest: Any,  # noqa: ANN401 - click's options
) -> dict[str, Any]:
    """The fields of a notification that is not a broadcast."""
    if "" in (*to, *external_ids, rest["user_id"]):
        raise click.UsageError("A recipient is empty. Give --to, --external-id or --user a value.")
    people: list[To] = [*to, *(Recipient(external_id=one) for one in external_ids)]
    others = [one for one in (*also, fallback) if one is not None]
    if channel is None and (others or rest["template_id"] is None):
        channel = Channel.EMAIL
    fields = notification_fields(others, channel=channel, **rest)
    fields["to"] = people[0] if len(people) == 1 else people or None
    if fields["content"] is not None:
        fields["content"] = msgspec.structs.replace(
            fields["content"], fill_unsubscribe_url=fill_unsubscribe_url
        )
    return fields | {
        "also": list(also) or None,
        "fallback": _build_fallback(fallback, fallback_after, fallback_unless),
    }


def _build_fallback(channel: Channel | None, after: int | None, unless: Reached | None) -> Fallback | None:
    terms: dict[str, Any] = {"after_seconds": after, "unless": unless}
    given = {name: term for name, term in terms.items() if term is not None}
    if channel is not None:
        return Fallback(channel=channel, **given)
    if given:
        raise click.UsageError("--fallback-after and --fallback-unless also need a --fallback.")
    return None


def parse_moment(_context: click.Context, _option: click.Parameter, text: str | None) -> datetime | None:
    """An option's time with a UTC offset."""
    moment = _parse_time(text, MOMENT)
    if moment is not None and moment.tzinfo is None:
        raise click.BadParameter(f"{text!r} has no UTC offset. Write it as {MOMENT}.")
    return moment


def parse_wall(_context: click.Context, option: click.Parameter, text: str | None) -> datetime | None:
    """An option's time without a UTC offset."""
    wall = _parse_time(text, WALL)
    if wall is not None and wall.tzinfo is not None:
        advice = "and set --time-zone" if option.name == "start_at_local" else "or use --send-at"
        raise click.BadParameter(f"{text!r} has a UTC offset. Write it as {WALL}, {advice}.")
    return wall


def _parse_time(text: str | None, form: str) -> datetime | None:
    try:
        return None if text is None else datetime.fromisoformat(strip_zone_suffix(text))
    except ValueError:
        raise click.BadParameter(f"{text!r} is not a valid date and time. Write it as {form}.") from None


def field_options(*, broadcast: bool) -> list[Option]:
    """The options that `send`, schedules and broadcasts share. A broadcast has no single recipient."""
    same, whose = (", the same for everyone", "each user's") if broadcast else ("", "the user's")
    return [
        *(_BROADCAST_CHANNEL if broadcast else _RECIPIENT),
        click.option(
            "--topic", metavar="TOPIC", help="What it is about, such as issue:17. Users can mute it."
        ),
        click.option("--template", "template_id", metavar="ID", help="Template to send."),
        *variable_options(f"Value for a variable of the template{same}."),
        *INLINE_OPTIONS,
        *(() if broadcast else _PERSONAL_CONTENT),
        click.option("--sender", metavar="ID", help="Sender of the email. [default: the category's]"),
        click.option(
            "--locale", metavar="TAG", help=f"Language, as a BCP 47 tag such as pt-BR. [default: {whose}]"
        ),
        *(() if broadcast else _DELIVERY),
    ]


_BROADCAST_CHANNEL = [
    click.option("--channel", type=CHANNELS, default="email", show_default=True, help="Channel to send on.")
]
_RECIPIENT = [
    click.option("--channel", type=CHANNELS, help="Channel to send on. [default: the template's, or email]"),
    click.option(
        "--to",
        multiple=True,
        metavar="ADDRESS",
        help="Email address or phone number of a recipient, who is stored as a user. Can be repeated.",
    ),
    click.option(
        "--external-id",
        "external_ids",
        multiple=True,
        metavar="ID",
        help="Your own id of a recipient. Can be repeated.",
    ),
    user_option("Id or external id of one stored user, instead of --to."),
]
_PERSONAL_CONTENT = [
    click.option(
        "--fill-unsubscribe-url/--no-fill-unsubscribe-url",
        default=None,
        help="Replace {{ unsubscribe_url }} in that content with the recipient's link, or send it unchanged.",
    ),
    click.option(
        "--confidential/--not-confidential",
        default=None,
        help="Hide this text from all but the recipient, and delete it after sending. [default: only in the "
        "category security]",
    ),
]
_DELIVERY = [
    click.option(
        "--priority",
        type=EnumChoice(Priority),
        default=Priority.NORMAL.value,
        show_default=True,
        help="Higher priorities do not queue behind lower ones.",
    ),
    click.option("--also", multiple=True, type=CHANNELS, help="Send on this channel too, at the same time."),
    click.option(
        "--fallback", type=CHANNELS, help="Send on this channel if the first one does not get far enough."
    ),
    click.option(
        "--fallback-after",
        type=click.IntRange(10, 7 * 86_400),
        metavar="SECONDS",
        help="Time the first channel has before the fallback is sent. [default: 600]",
    ),
    click.option(
        "--fallback-unless",
        type=EnumChoice(Reached),
        help="Skip the fallback if the first channel gets this far. [default: reached]",
    ),
]
_ONCE = [
    click.option("--followers", is_flag=True, help="Send to all followers of the --topic."),
    click.option(
        "--actor", metavar="USER", help="Id or external id of the user who caused it and gets nothing."
    ),
    click.option(
        "--send-at",
        metavar="TIME",
        callback=parse_moment,
        help=f"Send at this time, such as {MOMENT}. [default: now]",
    ),
    click.option(
        "--send-at-local",
        metavar="TIME",
        callback=parse_wall,
        help=f"Send at this time in the user's time zone, such as {WALL}.",
    ),
    click.option("--expires-at", metavar="TIME", callback=parse_moment, help="Do not send after this time."),
    request_id_option,
    click.option(
        "--dedupe-key",
        metavar="KEY",
        help="Send only the first notification with this key, such as order-17-shipped.",
    ),
    click.option(
        "--dedupe-seconds",
        type=click.IntRange(1, 30 * 86_400),
        metavar="SECONDS",
        help="How long that key applies. [default: 3600]",
    ),
    click.option(
        "--replace-key",
        metavar="KEY",
        help="Cancel the user's waiting notifications with this key, such as table-17-reminder.",
    ),
]
_RECURRENCE = [
    click.option(
        "--rule",
        "rrule",
        required=True,
        metavar="RRULE",
        help="Recurrence rule (RFC 5545), such as FREQ=WEEKLY;BYDAY=MO,TH.",
    ),
    click.option(
        "--start",
        "start_at_local",
        required=True,
        metavar="TIME",
        callback=parse_wall,
        help=f"Earliest time of the first notification, without a UTC offset, such as {WALL}.",
    ),
    click.option(
        "--time-zone",
        metavar="ZONE",
        help="Time zone of the schedule, such as Europe/Lisbon. [default: the user's]",
    ),
    click.option("--name", metavar="TEXT", help="Name of the schedule, for lists."),
]

CONTENT_SECTIONS = {
    "Content": "--template --template-version --var --variables --locale --sender",
    "Content without a template": "--subject --text --html --title --body --category --fill-unsubscribe-url "
    "--confidential",
}
ADDRESSED_SECTIONS = {
    "Recipient": "--to --external-id --user --topic --followers --actor",
    **CONTENT_SECTIONS,
    "Channels and priority": "--channel --also --fallback --fallback-after --fallback-unless --priority",
}
"""The headings in the help of `send` and of schedules."""

notification_options = wanted_options([*field_options(broadcast=False), *_ONCE], _build_notification)
"""Gives a command `wanted`, the `NewNotification` from its options."""
schedule_options = wanted_options([*_RECURRENCE, *field_options(broadcast=False)], _build_schedule)
"""Gives a command `wanted`, the `NewSchedule` from its options."""
