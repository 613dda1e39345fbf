"""Changes in the forms about people, without a running system."""

from uuid import UUID

import msgspec
import pytest

from tidings.console.layout.forms import Form
from tidings.console.people import details, preference_rows
from tidings.contracts.users import CategoryChoicePatch, PreferencesPatch, UserPatch

ID = UUID("01990c3e-5d34-7f6e-8f50-1c3d7d1d2f5a")


def test_only_changed_switches_are_saved():
    """A switch that was not touched in the form does not change, whatever its current state is."""
    form = Form(
        {"was": ["/email=on", "/push=off", "a.b/email=on", "a.b/push=on"], "on": ["/email", "a.b/push"]}
    )
    expected = PreferencesPatch(categories={"a.b": CategoryChoicePatch(email=False)})
    assert preference_rows.change_in(form) == expected


def test_half_quiet_hours():
    """Quiet hours need both times. Rows without times are ignored."""
    assert preference_rows.change_in(Form({"start": [""], "end": [""]})) == PreferencesPatch()
    with pytest.raises(msgspec.ValidationError):
        preference_rows.change_in(Form({"start": ["22:00"], "end": [""]}))


@pytest.mark.parametrize(
    ("selected", "quiet"), [(["email", "push"], ("email", "push")), ([], ("email", "push", "sms", "chat"))]
)
def test_channels_of_quiet_hours(selected, quiet):
    """Quiet hours apply to the selected channels, and without a selection to all that make a sound."""
    form = Form({"start": ["22:00"], "end": ["07:00"], "channels-0": selected})
    assert [one.channels for one in preference_rows.change_in(form).quiet_hours] == [quiet]


@pytest.mark.parametrize(
    ("old", "new", "patch"),
    [
        ({"a": 1, "b": 2}, {"a": 1}, {"b": None}),
        ({"a": {"b": 1, "c": 2}}, {"a": {"b": 3, "c": 2}}, {"a": {"b": 3}}),
        ({"a": [1]}, {"a": [], "d": "x"}, {"a": [], "d": "x"}),
    ],
)
def test_attributes_are_merged(old, new, patch):
    """The patch contains changed fields, and null for removed ones."""
    assert details.difference(old, new) == patch


def test_an_emptied_field_is_cleared():
    """Emptied fields are cleared, and unchanged ones are not sent."""
    form = Form({"name": ["Ada"], "name_was": ["Ada"], "email": [""], "email_was": ["ada@example.com"]})
    assert details.change_in(form) == UserPatch(email=None)


@pytest.mark.parametrize(("old", "new"), [("1", "true"), ("false", "0"), ('[{"a": 1}]', '[{"a": true}]')])
def test_another_type_is_a_change(old, new):
    """A number that becomes a boolean is saved, and so is the reverse."""
    form = Form({"attributes_was": [f'{{"paid": {old}}}'], "attributes": [f'{{"paid": {new}}}']})
    assert msgspec.json.format(
        msgspec.json.encode(details.change_in(form).attributes), indent=0
    ).decode() == (f'{{"paid": {new}}}')


@pytest.mark.parametrize(
    ("edited", "expected"),
    [
        ({"name": "John Lee"}, {"name": "John Lee", "attributes": {"first_name": "John"}}),
        ({"name": "Jon van Dyk"}, {"name": "Jon van Dyk", "attributes": {"last_name": "van Dyk"}}),
        ({"name": "JON LI"}, {"name": "JON LI", "attributes": {"first_name": "JON", "last_name": "LI"}}),
        ({"name": "Jon B. Lee"}, {"name": "Jon B. Lee"}),
        ({"name": "Dr. Lee"}, {"name": "Dr. Lee"}),
        ({"name": "Lee, John"}, {"name": "Lee, John"}),
        ({"name": "Lee John"}, {"name": "Lee John"}),
        ({"name": "Lee"}, {"name": "Lee"}),
        ({"first_name": "John"}, {"name": "John Lee", "attributes": {"first_name": "John"}}),
        ({"first_name": ""}, {"attributes": {"first_name": None}}),
        ({"name": "John Lee", "first_name": "Jo"}, {"name": "John Lee", "attributes": {"first_name": "Jo"}}),
    ],
)
def test_name_and_its_parts_follow_each_other(edited, expected):
    """A correction of the name reaches the first or last name where that is clear, and the reverse."""
    shown = {"name": "Jon Lee", "first_name": "Jon", "last_name": "Lee"}
    fields = {f"{name}_was": text for name, text in shown.items()} | shown | edited
    assert details.change_in(Form({name: [text] for name, text in fields.items()})) == UserPatch(**expected)
