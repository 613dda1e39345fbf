"""The diagnosis of a channel's providers."""

import msgspec
import pytest

from delivery.outside import misbehave, provider_of
from support.email_providers import KEY
from support.polling import eventually
from support.servers import client_of
from tidings.delivery.routing.breaker import FAILURES_IN_A_ROW
from tidings.delivery.routing.calls import MANY_REJECTED
from tidings.email.app import open_app


async def test_diagnosis_of_provider_credentials(settings, simulator, service_token, tmp_path):
    """Each provider's credentials are tested. A rejection is an error, which does not contain the key."""
    url = str(simulator.http.base_url).rstrip("/")
    file = tmp_path / "providers.toml"
    file.write_text(f"""
        [providers.good]
        kind = "sendgrid"
        api_key = "{KEY}"
        url = "{url}/sendgrid"
        [providers.bad]
        kind = "resend"
        api_key = "wrong-key-0123456789"
        url = "{url}/resend"
    """)
    settings = msgspec.structs.replace(settings, providers_file=str(file))
    found = {}
    async with open_app(settings) as app, client_of(app, service_token("email")) as http:

        async def looked():
            # A check has five seconds, and a machine that stops for a moment could miss that.
            answer = await http.get("/diagnosis")
            assert "wrong-key" not in answer.text
            found.update({(one["area"], one["subject"]): one for one in answer.json()})
            return found["providers", "bad"]["severity"] == "error" and ("clocks", "good") in found

        await eventually(looked)
    assert found["providers", "good"]["severity"] == "ok"
    assert "credentials" in found["providers", "bad"]["remedy"]
    assert found["clocks", "good"]["severity"] == "ok"
    assert found["cache", "redis memory"]["severity"] == "ok"


async def test_diagnosis_of_relay_that_rejects_all_messages(settings, simulator, service_token):
    """A relay that accepts the login but rejects every message is an error, with its own reply."""
    letter = {"subject": "Hello", "text": "Hello"}
    await misbehave(simulator, {"smtp_code": 550, "text": "5.7.1 Relaying denied for ada@example.com"})
    async with open_app(settings) as app, client_of(app, service_token("email")) as http:
        for number in range(MANY_REJECTED):
            tried = await http.post(
                "/test-emails", json={"to": f"person{number}@example.com", "email": letter}
            )
            assert tried.is_success, tried.text
        found = (await http.get("/diagnosis")).json()
    (error,) = [one for one in found if one["area"] == "providers" and one["severity"] == "error"]
    assert "5.7.1 Relaying denied for a…@example.com" in error["detail"]
    assert error["remedy"]


@pytest.mark.parametrize(("smtp_code", "severity"), [(535, "error"), (421, "ok")])
async def test_accepted_message_disproves_an_outage_but_no_rejected_login(
    settings, simulator, service_token, smtp_code, severity
):
    """After a change of the password, open connections still send. The next one would fail."""
    request = {"to": "ada@example.com", "email": {"subject": "Hello", "text": "Hello"}}
    async with open_app(settings) as app, client_of(app, service_token("email")) as http:

        async def severities():
            return [
                one["severity"] for one in (await http.get("/diagnosis")).json() if one["subject"] == "smtp"
            ]

        async def is_error():
            return await severities() == ["error"]

        (await http.post("/test-emails", json=request)).raise_for_status()
        await misbehave(simulator, {"stage": "connect", "smtp_code": smtp_code})
        await eventually(is_error)
        (await http.post("/test-emails", json=request)).raise_for_status()
        assert await severities() == [severity]


async def test_diagnosis_after_pause(settings, simulator, service_token):
    """If a pause has ended and no message has tested the provider yet, that is only a warning."""
    request = {"to": "ada@example.com", "email": {"subject": "Hello", "text": "Hello"}}
    await misbehave(simulator, {"drop_response": True})
    async with open_app(settings) as app, client_of(app, service_token("email")) as http:
        for _ in range(FAILURES_IN_A_ROW):
            await http.post("/test-emails", json=request)

        async def is_warning():
            found = (await http.get("/diagnosis")).json()
            return [one["severity"] for one in found if "been down since" in one["detail"]] == ["warning"]

        await eventually(is_warning)


@pytest.mark.parametrize("environment", ["production", "development"])
async def test_diagnosis_of_missing_webhooks(settings, simulator, service_token, tmp_path, environment):
    """In production, a provider that could report to a webhook is a warning, unless no reports are wanted."""
    url = str(simulator.http.base_url).rstrip("/")
    api = f'kind = "resend"\napi_key = "{KEY}"\nurl = "{url}/resend"'
    smtp = f'kind = "smtp"\nhost = "127.0.0.1"\nport = {simulator.smtp_port}\ntls = "none"'
    tables = {
        "api": api,
        "reporting": f'{api}\nwebhook_secret = "whsec_dGhlIHNlY3JldCBvZiB0aGUgZW5kcG9pbnQ="',
        "silent": f"{api}\nexpect_reports = false",
        "relay": f'{smtp}\npreset = "brevo"',
        "own": smtp,
        "printing": 'kind = "console"',
        "office": provider_of("microsoft_graph", simulator).partition("\n")[2],
    }
    file = tmp_path / "providers.toml"
    file.write_text("".join(f"[providers.{name}]\n{fields}\n" for name, fields in tables.items()))
    settings = msgspec.structs.replace(settings, providers_file=str(file), environment=environment)
    async with open_app(settings) as app, client_of(app, service_token("email")) as http:
        found = [one for one in (await http.get("/diagnosis")).json() if "has no webhook" in one["detail"]]
    expected = {"reports of api", "reports of relay"} if environment == "production" else set()
    assert {one["subject"] for one in found} == expected
    assert all(one["severity"] == "warning" and "expect_reports = false" in one["remedy"] for one in found)
