"""`tidings init templates` on an installation that has the templates already."""

from pathlib import Path

from support.commands import run_command
from support.stack import Stack
from tidings.cli.home import Home


async def test_existing_templates_do_not_change(stack: Stack, tmp_path: Path) -> None:
    """Each ready-made template is listed. The API key can come from a file, and must be valid."""
    (tmp_path / "key").write_text(f"{stack.ready['api_key']}\n")
    environ = {"TIDINGS_URL": stack.gateway, "TIDINGS_API_KEY_FILE": str(tmp_path / "key")}
    code, shown = await run_command("init", "templates", env=environ)
    assert code == 0, shown
    assert len(shown.splitlines()) == shown.count(" kept") == 8
    code, shown = await run_command("init", "templates", env={**environ, "TIDINGS_API_KEY": "tdg_live_no"})
    assert (code, "unknown_api_key" in shown) == (1, True), shown
    missing = {"TIDINGS_API_KEY_FILE": str(tmp_path / "none")}
    code, shown = await run_command("init", "templates", env={**environ, **missing})
    assert (code, "TIDINGS_API_KEY_FILE is not usable" in shown) == (2, True), shown


async def test_templates_without_an_api_key(stack: Stack) -> None:
    """With the services' secret, the command needs no API key, so it works after the first key is revoked."""
    environ = {
        "TIDINGS_TEMPLATES_URL": stack.ready["services"]["templates"]["url"],
        "TIDINGS_SERVICE_SECRET": Home(stack.home).load_state().service_secret,
    }
    code, shown = await run_command("init", "templates", env=environ)
    assert (code, shown.count(" kept")) == (0, 8), shown
