"""Debian's Kannel, with both sides as deploy/sms-gateways has them."""

import pytest

from docs.markdown import ROOT
from support.kannel import BOXES, running_kannel
from support.polling import eventually
from support.ports import free_port
from support.programs import require_program
from support.stack import default_stack

pytestmark = [pytest.mark.journey, pytest.mark.long]

SECRETS = {"KANNEL_PASSWORD": "password-of-the-test", "KANNEL_REPORTS_SECRET": "secret-of-the-test-0123"}
TEXTS = {
    "447400123401": "Your parcel is on its way. " * 8 + "https://example.com/track?id=1&a=2",
    "447400123402": "Ваша посылка уже в пути. " * 4 + "https://example.com/track",
}


def read_example(name, places):
    """A file of the example, with the addresses of this machine."""
    text = (ROOT / "deploy/sms-gateways" / name).read_text("utf-8")
    for old, new in places.items():
        text = text.replace(old, str(new))
    return text


async def test_kannel_as_printed(tmp_path):
    """Long texts arrive whole and are reported, STOP counts, and Kannel sends the phones nothing else."""
    require_program(BOXES[0])
    admin, box, send = free_port(), free_port(), free_port()
    providers = tmp_path / "sms.toml"
    providers.write_text(read_example("kannel.toml", {"kannel.internal:13013": f"127.0.0.1:{send}"}))
    async with default_stack(TIDINGS_SMS_PROVIDERS_FILE=str(providers), **SECRETS) as stack:
        places = {
            "= 13000": f"= {admin}\nadmin-interface = 127.0.0.1",
            "= 13001": f"= {box}\nsmsbox-interface = 127.0.0.1",
            "= 13013": f"= {send}\nsendsms-interface = 127.0.0.1",
            "https://tidings.example.com": stack.gateway,
        }
        config = read_example("kannel.conf", places | SECRETS)
        async with running_kannel(config, tmp_path, box_port=box, send_port=send) as centre:

            async def listed(name, field):
                found = (await stack.http.get(f"{stack.gateway}/v1/{name}")).raise_for_status().json()
                return {one[field] for one in found[name]}

            async def deliver(phone, text):
                request = {
                    "request_id": phone,
                    "channel": "sms",
                    "to": f"+{phone}",
                    "category": "general",
                    "content": {"sms": {"text": text}},
                }
                sent = (await stack.http.post(f"{stack.gateway}/v1/notifications", json=request)).json()

                async def has_arrived():
                    is_reported = (await stack.notification(sent["id"]))["status"] == "delivered"
                    return is_reported and "".join(centre.parts[phone]) == text

                await eventually(has_arrived)

            async def replies_count():
                stopped = await listed("suppressions", "phone") >= {f"+{phone}" for phone in TEXTS}
                kept = {"STOP please", "Стоп", "Cancel my order & refund 5%"}
                return stopped and await listed("replies", "text") == kept

            for phone, text in TEXTS.items():
                await deliver(phone, text)
            for phone, text in zip(TEXTS, ("STOP please", "Стоп"), strict=True):
                centre.reply(phone, "447700900000", text)
            centre.reply("447400123403", "447700900000", "Cancel my order & refund 5%")
            await eventually(replies_count)
            await deliver("447400123404", "The last text")
            assert [len(parts) for parts in centre.parts.values()] == [2, 2, 1]
