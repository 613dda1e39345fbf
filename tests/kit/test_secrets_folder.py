"""Settings and providers files that are found by name in the secrets folder."""

import pytest

from tidings.delivery.providers_file import read_providers
from tidings.email.providers.registry import EMAIL_KINDS
from tidings.kit.secrets_folder import open_folder
from tidings.kit.settings import DatabaseUrl, Settings, SettingsError, load_settings, read_setting


class ShopSettings(Settings, frozen=True, kw_only=True):
    database_url: DatabaseUrl
    providers_file: str | None = None


@pytest.fixture
def load(tmp_path):
    """The settings with these files in the folder, besides the database's."""

    def load(files=None, **environ):
        for name, text in {"shop_database_url": "postgresql://own", **(files or {})}.items():
            (tmp_path / name).write_text(text)
        return load_settings(ShopSettings, "shop", {"TIDINGS_SECRETS_FOLDER": str(tmp_path), **environ})

    return load


def test_precedence(load):
    """Any variable wins over the service's file, which wins over the shared one unless it is empty."""
    shared = {"database_url": "\ufeffpostgresql://shared\r\n"}
    assert load(shared, TIDINGS_DATABASE_URL="postgresql://variable").database_url == "postgresql://variable"
    assert load().database_url == "postgresql://own"
    assert load({"shop_database_url": "\n"}).database_url == "postgresql://shared"


@pytest.mark.parametrize("name", ["shop_providers.toml", "shop-providers.toml", "SHOP_PROVIDERS"])
def test_setting_that_names_a_file(load, tmp_path, name):
    """It gets the path of its file, in any spelling. Backups and subfolders do not count."""
    (tmp_path / "shop_providers.json").mkdir()
    backups = dict.fromkeys([f"{name}~", f"{name}.bak", f".{name}.swp"], "old")
    assert load({name: "new", **backups}).providers_file == str(tmp_path / name)


def test_hidden_files_and_backups_are_not_listed(tmp_path):
    """So they are neither copied for a service, nor reported as unused."""
    endings = ["~", ".BAK", ".old", ".orig", ".save", ".swp", ".tmp"]
    for name in ["shop.example.pem", ".key", "#key#", *(f"key{ending}" for ending in endings)]:
        (tmp_path / name).write_text("secret")
    folder = open_folder({"TIDINGS_SECRETS_FOLDER": str(tmp_path)})
    assert folder.paths == [folder.find("shop.example")] == [tmp_path / "shop.example.pem"]


def test_relative_path_in_a_variable(load, tmp_path):
    """A relative path is found in the folder."""
    settings = load({"next.toml": "new"}, TIDINGS_SHOP_PROVIDERS_FILE="next.toml")
    assert settings.providers_file == str(tmp_path / "next.toml")


def test_secret_of_kubernetes(load, tmp_path):
    """A path stays the link, which Kubernetes leads to each new version."""
    (tmp_path / "..2030_01_01").mkdir()
    (tmp_path / "..2030_01_01/shop_providers").write_text("new")
    (tmp_path / "..data").symlink_to("..2030_01_01")
    (tmp_path / "shop_providers").symlink_to("..data/shop_providers")
    assert load().providers_file == str(tmp_path / "shop_providers")


@pytest.mark.parametrize(
    ("files", "message"),
    [
        (
            {"shop_database_url": ""},
            "TIDINGS_SHOP_DATABASE_URL is not set, and shop_database_url in the secrets folder is empty",
        ),
        ({"shop_database_url": "mysql://hidden"}, "/shop_database_url is malformed"),
        ({"shop_providers": "a", "shop-providers.toml": "b"}, "both shop-providers.toml and shop_providers"),
    ],
)
def test_wrong_files(load, files, message):
    """The error names the file, and not its content."""
    with pytest.raises(SettingsError, match=message) as raised:
        load(files)
    assert "hidden" not in str(raised.value)


def test_missing_file(tmp_path):
    """The error names the file, and one with a similar name."""
    (tmp_path / "shop_databse_url").write_text("postgresql://own")
    with pytest.raises(SettingsError, match=r"no file shop_database_url \(only shop_databse_url\)"):
        load_settings(ShopSettings, "shop", {"TIDINGS_SECRETS_FOLDER": str(tmp_path)})


def test_unreadable_folder_and_file(load, tmp_path):
    """Neither counts as absent."""
    with pytest.raises(SettingsError, match="nowhere cannot be read: No such file"):
        load(TIDINGS_SECRETS_FOLDER=str(tmp_path / "nowhere"))
    (tmp_path / "shop_providers").symlink_to("moved")
    with pytest.raises(SettingsError, match="shop_providers cannot be read"):
        load()


def test_providers_file(tmp_path):
    """`${NAME}` is a variable, or else a file of the folder, in which relative paths are also found."""
    file = tmp_path / "email_providers.toml"
    file.write_text(
        '[providers.relay]\nkind = "smtp"\nhost = "relay"\nca_file = "ca.pem"\n'
        'username = "${RELAY_USER}"\npassword = "${RELAY_PASSWORD}"'
    )
    (tmp_path / "relay_user").write_text("file")
    environ = {"TIDINGS_SECRETS_FOLDER": str(tmp_path), "RELAY_USER": "variable"}
    with pytest.raises(SettingsError, match=r"Save its value as relay_password in the secrets folder"):
        read_providers(file, EMAIL_KINDS.config_type, environ)
    (tmp_path / "relay_password").write_text("'a$b\n")
    relay = read_providers(file, EMAIL_KINDS.config_type, environ).configs["relay"]
    assert (relay.username, relay.password, relay.ca_file) == ("variable", "'a$b", str(tmp_path / "ca.pem"))


@pytest.mark.parametrize("ending", [".toml", ".json", ".pem", ".crt", ".key", ".TXT"])
def test_endings_make_no_difference(load, tmp_path, ending):
    """Each ending in the manual is left out of the name, and no other."""
    settings = load({f"shop_providers{ending}": "new", "shop_providers.yaml": "other", "providers": "other"})
    assert settings.providers_file == str(tmp_path / f"shop_providers{ending}")


@pytest.mark.parametrize("written", ["'{}'", '"{}"\r', " {}/ "])
def test_name_of_the_folder(load, tmp_path, monkeypatch, written):
    """Quotes and white space are removed, and a relative name gives absolute paths."""
    monkeypatch.chdir(tmp_path.parent)
    settings = load({"shop_providers": "new"}, TIDINGS_SECRETS_FOLDER=written.format(tmp_path.name))
    assert settings.providers_file == str(tmp_path / "shop_providers")


def test_relative_path_that_exists(load, tmp_path, monkeypatch):
    """A file in the working directory wins over one in the folder."""
    (tmp_path / "work").mkdir()
    (tmp_path / "work/next.toml").write_text("near")
    monkeypatch.chdir(tmp_path / "work")
    assert load({"next.toml": "far"}, TIDINGS_SHOP_PROVIDERS_FILE="next.toml").providers_file == "next.toml"


@pytest.mark.parametrize("blank", ["", "\ufeff", " \t\r\n"])
def test_empty_file_is_ignored(load, blank):
    """It does not conflict with the same name in another spelling."""
    assert load({"shop-database-url.txt": blank}).database_url == "postgresql://own"


@pytest.mark.parametrize(
    ("content", "value"),
    [("a\r\n", "a"), (" a \n", " a "), ("a\nb\n\n", "a\nb\n"), ("x" * 65_536, "x" * 65_536)],
    ids=["Windows", "spaces", "lines", "longest"],
)
def test_secret_in_a_file_is_exact(tmp_path, content, value):
    """Only its last line end is removed."""
    (tmp_path / "password").write_bytes(content.encode())
    assert read_setting("password", {"TIDINGS_SECRETS_FOLDER": str(tmp_path)}, is_secret=True) == value


def test_variables_and_files_in_one_value(tmp_path):
    """Each `${NAME}` is replaced once, also in lists. An empty variable gives way to its file."""
    file = tmp_path / "email_providers.toml"
    file.write_text(
        'lanes.normal = ["${FIRST}"]\n[providers.relay]\nkind = "smtp"\nhost = "${FIRST}.${ZONE}${EMPTY}"\n'
        'username = "$5"\noauth_client_id = "_FIRST"\npassword = "${PASSWORD}"'
    )
    (tmp_path / "zone").write_text("example")
    environ = {"FIRST": "relay", "ZONE": "", "EMPTY": "", "PASSWORD": "${FIRST}\\1"}
    providers = read_providers(
        file, EMAIL_KINDS.config_type, environ | {"TIDINGS_SECRETS_FOLDER": str(tmp_path)}
    )
    relay = providers.configs["relay"]
    assert (relay.host, relay.password) == ("relay.example", "${FIRST}\\1")
    assert (relay.username, relay.oauth_client_id) == ("$5", "_FIRST")
