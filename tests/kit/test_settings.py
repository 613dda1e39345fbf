"""Reading the settings of a service from its environment."""

from pathlib import Path
from typing import Annotated

import pytest
from msgspec import Meta

from tidings.kit.settings import (
    OWN,
    HttpSettings,
    Settings,
    SettingsError,
    is_given,
    load_settings,
    read_setting,
)

SECRET = "0123456789abcdef0123456789abcdef"
COMPLETE = {
    "TIDINGS_PORT": "8001",
    "TIDINGS_SERVICE_SECRET": SECRET,
    "TIDINGS_DATABASE_URL": "postgresql:///",
}


class ExampleSettings(HttpSettings, frozen=True, kw_only=True):
    database_url: Annotated[
        str, Meta(description="PostgreSQL", examples=["postgresql://user:password@127.0.0.1/tidings"])
    ]
    delays: Annotated[tuple[float, ...], Meta(description="waits in seconds", examples=["1,10,60"])] = (1.0,)
    eager: Annotated[bool, Meta(description="whether to hurry", examples=["true"])] = False
    workers: Annotated[int, Meta(ge=1, description="how many at once", examples=["4"])] | None = None
    users_url: Annotated[str, Meta(description="a page for users", extra=OWN)] | None = None


def load(**changes: str) -> ExampleSettings:
    return load_settings(ExampleSettings, "example", COMPLETE | changes)


def fault(kind: type[Settings], environ: dict[str, str]) -> str:
    with pytest.raises(SettingsError) as caught:
        load_settings(kind, "example", environ)
    return str(caught.value)


def test_settings_are_converted() -> None:
    """Numbers, booleans and comma-separated lists are read from text. Missing ones get their default."""
    settings = load(TIDINGS_DELAYS="0.5, 10,60", TIDINGS_EAGER="true")
    assert (settings.port, settings.delays, settings.eager) == (8001, (0.5, 10.0, 60.0), True)
    assert (settings.host, settings.shutdown_seconds) == ("127.0.0.1", 20.0)


def test_all_missing_variables_are_named() -> None:
    """The error lists all missing variables, with an example for each."""
    message = fault(ExampleSettings, {})
    assert "The example service cannot start" in message
    assert "TIDINGS_EXAMPLE_PORT is not set: port to listen on, for example 8001" in message
    assert "TIDINGS_SERVICE_SECRET is not set" in message
    assert "openssl rand -hex 32" in message
    assert "TIDINGS_EXAMPLE_DATABASE_URL is not set: PostgreSQL, for example postgresql://user" in message
    assert "TIDINGS_HOST" not in message


def test_missing_secret_names_the_folder() -> None:
    """An operator who has generated the secrets as files is not led to generate them again."""
    lines = fault(ExampleSettings, {}).splitlines()
    named = {line.split()[0] for line in lines if "set TIDINGS_SECRETS_FOLDER" in line}
    assert named == {"TIDINGS_SERVICE_SECRET", "TIDINGS_EXAMPLE_DATABASE_URL"}


def test_empty_variable_counts_as_missing() -> None:
    """`TIDINGS_PORT=` in an environment file sets nothing."""
    assert "TIDINGS_EXAMPLE_PORT is not set" in fault(ExampleSettings, COMPLETE | {"TIDINGS_PORT": ""})


@pytest.mark.parametrize(
    ("name", "text"),
    [
        ("TIDINGS_PORT", "eighty"),
        ("TIDINGS_PORT", "70000"),
        ("TIDINGS_EXAMPLE_PORT", "-1"),
        ("TIDINGS_SHUTDOWN_SECONDS", "soon"),
        ("TIDINGS_SERVICE_SECRET", "short"),
        ("TIDINGS_DELAYS", "1,two,3"),
        ("TIDINGS_EAGER", "perhaps"),
        ("TIDINGS_WORKERS", "none"),
    ],
)
def test_malformed_variable_is_named_without_its_value(name: str, text: str) -> None:
    """The error contains the name, the problem and an example, but no value, which may be secret."""
    message = fault(ExampleSettings, COMPLETE | {name: text})
    assert f"{name} is malformed" in message
    assert "for example" in message
    assert text not in message.replace(name, "")


def test_missing_and_malformed_variables_are_named_together() -> None:
    """One error message contains both."""
    message = fault(ExampleSettings, {"TIDINGS_PORT": "eighty", "TIDINGS_SERVICE_SECRET": SECRET})
    assert "TIDINGS_PORT is malformed" in message
    assert "TIDINGS_EXAMPLE_DATABASE_URL is not set" in message


def test_variable_of_one_service_wins() -> None:
    """`TIDINGS_EXAMPLE_PORT` only applies to this service, and overrides `TIDINGS_PORT`."""
    assert load(TIDINGS_EXAMPLE_PORT="9001", TIDINGS_OTHER_PORT="9002").port == 9001


def test_setting_of_one_service_alone() -> None:
    """If another service has the same name, a setting is only read with the name of its own service."""
    assert load(TIDINGS_USERS_URL="http://users").users_url is None
    assert load(TIDINGS_EXAMPLE_USERS_URL="http://page").users_url == "http://page"


@pytest.mark.parametrize("mark", ["'", '"'])
def test_quotes_around_values_are_removed(mark: str) -> None:
    """`docker --env-file` keeps quotes, unlike a shell. Only secrets are used exactly."""
    quoted = {name: f"{mark}{value}{mark}" for name, value in COMPLETE.items()}
    settings = load_settings(ExampleSettings, "example", quoted)
    assert (settings.port, settings.database_url) == (8001, COMPLETE["TIDINGS_DATABASE_URL"])
    assert settings.service_secret == quoted["TIDINGS_SERVICE_SECRET"]


def test_additions_by_windows_are_removed(tmp_path: Path) -> None:
    """Windows' line ends leave a carriage return, and Notepad adds a byte-order mark."""
    port = tmp_path / "port"
    port.write_bytes(b"\xef\xbb\xbf9001\r\n")
    assert load(TIDINGS_EXAMPLE_PORT="9001\r").port == load(TIDINGS_EXAMPLE_PORT_FILE=str(port)).port == 9001


def test_setting_in_a_file(tmp_path: Path) -> None:
    """`TIDINGS_X_FILE` names a file with the value of `TIDINGS_X`. Its last line end is removed."""
    secret = tmp_path / "secret"
    secret.write_text(f"'{SECRET}\n")
    environ = {name: value for name, value in COMPLETE.items() if name != "TIDINGS_SERVICE_SECRET"}
    settings = load_settings(
        ExampleSettings, "example", environ | {"TIDINGS_SERVICE_SECRET_FILE": str(secret)}
    )
    assert settings.service_secret == f"'{SECRET}"


def test_file_of_one_service_wins(tmp_path: Path) -> None:
    """A service's own variable overrides the shared one, whichever of them names a file."""
    port = tmp_path / "port"
    port.write_text("9001")
    assert load(TIDINGS_EXAMPLE_PORT_FILE=str(port)).port == 9001


@pytest.mark.parametrize(
    ("content", "why"),
    [
        (None, "No such file"),
        (b"", "is empty"),
        (b"\n", "is empty"),
        (b"\xff\xfe", "is not text in UTF-8"),
        pytest.param(b"x" * 65_537, "has more than 64 KiB", id="too long"),
        (b"short", "Expected `str` of length >= 32"),
    ],
)
def test_unusable_file_is_named(tmp_path: Path, content: bytes | None, why: str) -> None:
    """The error contains the variable and the problem, but never the content."""
    file = tmp_path / "secret"
    if content is not None:
        file.write_bytes(content)
    message = fault(ExampleSettings, {"TIDINGS_DATABASE_URL": "x", "TIDINGS_SERVICE_SECRET_FILE": str(file)})
    assert "TIDINGS_SERVICE_SECRET_FILE is" in message
    assert why in message


def test_value_and_file_together_are_rejected(tmp_path: Path) -> None:
    """It would be unclear which of the two counts."""
    message = fault(ExampleSettings, COMPLETE | {"TIDINGS_SERVICE_SECRET_FILE": str(tmp_path)})
    assert "TIDINGS_SERVICE_SECRET and TIDINGS_SERVICE_SECRET_FILE are both set" in message


def test_choices_may_be_in_upper_case() -> None:
    """Many other programs use `LOG_LEVEL=INFO`."""
    assert load(TIDINGS_LOG_LEVEL="WARNING").log_level == "warning"


def test_printed_settings_show_no_values() -> None:
    """Settings in a traceback or a log reveal no secrets or passwords."""
    settings = load(TIDINGS_DATABASE_URL="postgresql://user:hunter2@127.0.0.1/tidings")
    for shown in (repr(settings), str(settings), f"{[settings]}"):
        assert "ExampleSettings(log_level," in shown
        assert SECRET not in shown
        assert "hunter2" not in shown


PLACES = [
    ("TIDINGS_EXAMPLE_WORKERS", "TIDINGS_EXAMPLE_WORKERS_FILE"),
    ("TIDINGS_WORKERS", "TIDINGS_WORKERS_FILE"),
    ("example_workers", "Example-Workers.txt"),
    ("workers", "WORKERS"),
]
"""The variables and files that give one setting, from the highest precedence to the lowest."""


def given_in(folder: Path, values: dict[str, str]) -> dict[str, str]:
    """The variables that give each value in its place."""
    environ = {"TIDINGS_SECRETS_FOLDER": str(folder)}
    for place, value in values.items():
        (folder / place).write_text(f"{value}\n")
        if place.startswith("TIDINGS_"):
            environ[place] = str(folder / place) if place.endswith("_FILE") else value
    return environ


@pytest.mark.parametrize("spelling", [0, 1])
@pytest.mark.parametrize("first", range(len(PLACES)))
def test_precedence_of_all_places(tmp_path: Path, first: int, spelling: int) -> None:
    """Each place gives the setting, and wins over all later ones."""
    later = {names[1 - spelling]: "2" for names in PLACES[first + 1 :]}
    assert load(**given_in(tmp_path, {PLACES[first][spelling]: "1", **later})).workers == 1


@pytest.mark.parametrize("place", [name for names in PLACES for name in names])
def test_single_setting(tmp_path: Path, place: str) -> None:
    """Commands find a setting in the same places as its service, but a single name only under that name."""
    environ = given_in(tmp_path, {place: "'4'"})
    is_own = "example" in place.lower()
    assert is_given("example", ["eager", "workers"], environ)
    assert not is_given("example", ["eager"], environ)
    assert is_given("other", ["workers"], environ) != is_own
    assert read_setting("example_workers", environ) == ("4" if is_own else None)
    assert read_setting("workers", environ, is_secret=True) == (None if is_own else "'4'")


@pytest.mark.parametrize("variable", ["TIDINGS_WORKERS_FILE", "TIDINGS_SECRETS_FOLDER"])
def test_single_setting_that_cannot_be_read(tmp_path: Path, variable: str) -> None:
    """It does not count as absent, and the error names the path."""
    environ = {variable: str(tmp_path / "nowhere")}
    with pytest.raises(SettingsError, match="nowhere"):
        read_setting("workers", environ)
    with pytest.raises(SettingsError, match="nowhere"):
        is_given("example", ["workers"], environ)


def test_empty_variable_hides_nothing(tmp_path: Path) -> None:
    """The next place gives the setting, and an empty variable is no conflict with its `_FILE`."""
    environ = given_in(tmp_path, {"TIDINGS_WORKERS_FILE": "3"})
    empty = dict.fromkeys(["TIDINGS_EXAMPLE_WORKERS", "TIDINGS_EXAMPLE_WORKERS_FILE", "TIDINGS_WORKERS"], "")
    assert load(**environ, **empty).workers == 3


@pytest.mark.parametrize(
    ("text", "value"),
    [
        (' "a b"\r', "a b"),
        ("'a'", "a"),
        ("\"'a'\"", "'a'"),
        ("' a '", " a "),
        ("'a\"", "'a\""),
        ('"A" <a>', '"A" <a>'),
        ('a"', 'a"'),
        ("`a`", "`a`"),
        ("aBa", "aBa"),
        ("a, b", "a, b"),
        ('a="b"', 'a="b"'),
    ],
)
def test_only_one_pair_of_quotes_is_removed(text: str, value: str) -> None:
    """All else stays, including upper case and commas."""
    assert load(TIDINGS_EXAMPLE_USERS_URL=text).users_url == value


def test_blank_variable_is_malformed() -> None:
    """The error names it."""
    assert "TIDINGS_WORKERS is malformed" in fault(ExampleSettings, COMPLETE | {"TIDINGS_WORKERS": " "})


def test_secrets_in_their_order() -> None:
    """The current secret comes first, because it signs. A list may have spaces after its commas."""
    old = ("a" * 32, "b" * 32)
    assert load(TIDINGS_OLD_SERVICE_SECRETS=", ".join(old)).service_secrets == (SECRET, *old)
    assert load(TIDINGS_SERVICE_SECRET=f" {SECRET}\n").service_secrets == (f" {SECRET}\n",)
