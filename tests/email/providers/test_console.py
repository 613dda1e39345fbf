"""The provider that prints emails."""

from contextlib import redirect_stdout, suppress
from pathlib import Path

import pytest

from support.email_providers import outbound, sending
from tidings.contracts.codes import ErrorOwner
from tidings.contracts.email import EmailParts
from tidings.delivery.outcome import ProviderAccepted
from tidings.delivery.providers.console import ConsoleConfig
from tidings.email.composed_email import AttachedFile


async def test_console_prints_readable_email(capsys: pytest.CaptureFixture[str]) -> None:
    """Headers, text and files are readable, and there is one claim."""
    given = outbound(
        parts=EmailParts(cc=["bob@example.com"]), files=(AttachedFile("a.pdf", "application/pdf", b"123"),)
    )
    async with sending(ConsoleConfig()) as client:
        assert isinstance(await client.send(given), ProviderAccepted)
        await client.provider.ping()
    lines = capsys.readouterr().out.splitlines()
    assert "To: Ada <ada@example.com>" in lines
    assert "Cc: bob@example.com" in lines
    assert "Subject: Grüße 你好" in lines
    assert "Grüße" in lines
    assert "[a.pdf: application/pdf, 3 bytes]" in lines
    assert client.claims == 1


async def test_console_rejects_invalid_email(capsys: pytest.CaptureFixture[str]) -> None:
    """Invalid addresses and forbidden headers are rejected, as by a real provider."""
    async with sending(ConsoleConfig()) as client:
        assert (await client.refused(outbound("ada"))).owner is ErrorOwner.RECIPIENT
        forged = outbound(parts=EmailParts(headers={"Bcc": "eve@example.com"}))
        assert (await client.refused(forged)).owner is ErrorOwner.CONTENT
    assert capsys.readouterr().out == ""


async def test_console_on_full_disk_is_an_outage() -> None:
    """An email that cannot be printed is retried later."""
    full = Path("/dev/full").open("w")  # noqa: ASYNC230, SIM115 - closing it raises too
    async with sending(ConsoleConfig()) as client:
        with redirect_stdout(full):
            assert (await client.refused(outbound())).owner is ErrorOwner.OUTAGE
    with suppress(OSError):
        full.close()
