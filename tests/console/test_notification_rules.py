"""Rules for the pages of notifications, without a running system."""

import csv
import io
import re
from datetime import UTC, datetime, timedelta
from uuid import UUID
from zoneinfo import ZoneInfo

import pytest
from litestar.datastructures import MultiDict

from tidings.console.layout.datetimes import formatted
from tidings.console.layout.pages import Pages
from tidings.console.layout.words import SUPPRESSED, label_of
from tidings.console.notifications.filters import filter_in
from tidings.console.notifications.timeline import story, without_codes
from tidings.console.search.lookups import SearchResults, address_in, ids_in
from tidings.contracts.codes import Channel, Priority, Reason, Status, Step, Verdict
from tidings.contracts.explaining import ExplainedStep, Explanation
from tidings.contracts.notifications import Notification
from tidings.contracts.users import Preferences, SuppressionReason, User
from tidings.kit.formats.spreadsheets import cell
from tidings.kit.ids import now

BERLIN = ZoneInfo("Europe/Berlin")
ID = UUID("01990c3e-5d34-7f6e-8f50-1c3d7d1d2f5a")


@pytest.mark.parametrize("text", ["=1+1", "+49 30", "-1", "@SUM(A1)", "\t=1", "\r=1", "＝1"])  # noqa: RUF001 - the wide sign is meant
def test_csv_cells_are_never_formulas(text):
    """Text that looks like a formula stays text, whatever character separates cells."""
    assert cell(text).startswith("'")
    assert cell(text).replace("'", "") == text
    for separator in ",;\t|":
        written = io.StringIO()
        csv.writer(written).writerow(["1", cell(f"a;{text}|{text}\t{text}"), cell(f'b\n{text};"{text}"')])
        rows = csv.reader(written.getvalue().splitlines(), delimiter=separator)
        assert [one for row in rows for one in row if one.lstrip().startswith(("=", "+", "-", "@"))] == []
    assert (cell("a=1"), cell(None), cell(True)) == ("a=1", "", "true")
    assert cell(datetime(2026, 1, 31, 13, tzinfo=BERLIN)) == "2026-01-31T12:00:00Z"


def test_times_are_in_the_readers_time_zone():
    """A time without an offset is in the reader's time zone."""
    typed = filter_in(MultiDict({"since": "2026-07-01T09:30", "until": "2026-07-01T08:00:10Z"}), BERLIN)
    assert typed.asked["since"].astimezone(UTC) == datetime(2026, 7, 1, 7, 30, tzinfo=UTC)
    assert typed.clocks == {"since": "2026-07-01T09:30", "until": "2026-07-01T10:00"}
    assert typed.given["until"] == "2026-07-01T08:00:10Z"  # a link keeps the second
    assert typed.faults == {}


def test_times_in_sentences():
    """A time in a text of the API is local, and the day is in the right place."""

    def shown(moment):
        return re.sub("<[^>]+>", "", formatted(f"It will be sent at {moment:%Y-%m-%dT%H:%M:%SZ}.", BERLIN))

    noon = now().astimezone(BERLIN).replace(hour=12, minute=5, second=0)
    assert shown(noon.astimezone(UTC)) == "It will be sent at 12:05."
    yesterday = noon - timedelta(days=1)
    assert shown(yesterday.astimezone(UTC)) == "It will be sent yesterday at 12:05."
    assert shown(datetime(2020, 5, 3, 10, 5, tzinfo=UTC)) == "It will be sent on 3 May 2020 at 12:05."


def test_invalid_filter():
    """Each invalid field is named, and groups of states are read as their states."""
    query = [("status", "waiting"), ("status", "sent,failed"), ("since", "soon"), ("group_id", "7")]
    wanted = filter_in(MultiDict(query), BERLIN)
    assert wanted.faults.keys() == {"since", "group_id"}
    assert {Status.QUEUED, Status.SENT, Status.FAILED} < set(wanted.asked["status"])
    assert wanted.address("/notifications", since=None, group_id=None) == (
        "/notifications?status=waiting%2Csent%2Cfailed"
    )


def test_bounced_notifications_have_one_name():
    """Recipients who were rejected immediately are shown as bounced, and the filter finds them there."""
    assert label_of(Status.FAILED, "recipient_refused") == label_of(Status.BOUNCED, "hard_bounce")
    asked = {name: filter_in(MultiDict({"status": name}), BERLIN).asked for name in ("bounced", "failed")}
    assert asked == {"bounced": {"bounced": True}, "failed": {"status": [Status.FAILED], "bounced": False}}
    summary = "It was not sent: The address is on the suppression list: hard_bounce (address_suppressed)."
    assert without_codes(summary, Reason.ADDRESS_SUPPRESSED) == (
        "It was not sent: The address is on the suppression list, because it bounced."
    )


def test_every_suppression_has_a_reason():
    """Pages say why any address is on the suppression list."""
    assert SUPPRESSED.keys() == set(SuppressionReason)


def test_passed_checks_are_grouped():
    """Between two important steps, all unimportant checks are grouped in one line."""
    steps = [
        ExplainedStep(step=Step.ACCEPTED, verdict=Verdict.PASSED),
        ExplainedStep(step=Step.CONTACT, verdict=Verdict.PASSED),
        ExplainedStep(step=Step.QUIET_HOURS, verdict=Verdict.SKIPPED),
        ExplainedStep(step=Step.PROVIDER, verdict=Verdict.TRIED, detail="first: outage"),
        ExplainedStep(step=Step.PROVIDER, verdict=Verdict.TRIED, detail="second: taken"),
        ExplainedStep(step=Step.STATUS, verdict=Verdict.PASSED, status=Status.SENT),
        ExplainedStep(step="a_newer_step", verdict=Verdict.STOPPED),
    ]
    scenes = story(Explanation(id=ID, status=Status.SENT, settled=True, summary="", steps=steps))
    assert [scene.name for scene in scenes] == [
        "Accepted",
        "2 checks passed",
        "Provider",
        "1 check passed",
        "Sent",
        "A newer step",
    ]


def test_list_with_a_recipient_who_is_gone():
    """A list shows known recipients by name, and others by their id."""
    at = datetime(2026, 5, 3, tzinfo=UTC)
    rosa = User(id=ID, name="Rosa Parks", preferences=Preferences(), created_at=at, updated_at=at)
    sent = [
        Notification(
            id=ID,
            request_id="1",
            channel=Channel.EMAIL,
            user_id=user_id,
            template_id="welcome",
            priority=Priority.NORMAL,
            status=Status.SENT,
            settled=True,
            accepted_at=at,
            updated_at=at,
        )
        for user_id in (str(ID), "erased")
    ]
    page = Pages().render(
        "search/search.html", search="1", found=SearchResults(notifications=sent), recipients={str(ID): rosa}
    )
    assert "<bdi>Rosa Parks</bdi>" in page.content
    assert "<bdi>erased</bdi>" in page.content


def test_ids_in_pasted_text():
    """Ids are found in any spelling and place, and an address with a name in front."""
    assert ids_in(f"see {ID.hex.upper()} and <{ID}@mail.example.com>") == [ID]
    assert address_in("Ada Lovelace <ada@example.com>") == "ada@example.com"
    assert (address_in("mailto:ada@example.com"), address_in("order-17")) == ("ada@example.com", None)
