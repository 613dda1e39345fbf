"""Debian's Kannel, and an SMS centre for it that speaks SMPP 3.4."""

import asyncio
import struct
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass, field
from pathlib import Path

import psutil

from support.polling import eventually

BOXES = (Path("/usr/sbin/bearerbox"), Path("/usr/sbin/smsbox"))
_SUBMIT, _DELIVER, _BIND, _RESPONSE = 4, 5, 9, 0x80000000
_RECEIPT, _HAS_HEADER, _UCS2 = 0x04, 0x40, 8


@dataclass
class SmsCentre:
    """Accepts every part, and reports its delivery. `parts` are the texts that reached each number."""

    parts: dict[str, list[str]] = field(default_factory=dict)
    writer: asyncio.StreamWriter | None = None
    count: int = 0

    def reply(self, phone: str, to: str, text: str, kind: int = 0) -> None:
        """Send a text message from a phone."""
        coding, data = (0, text.encode()) if text.isascii() else (_UCS2, text.encode("utf-16-be"))
        addresses = f"\0\1\1{phone}\0\1\1{to}\0".encode()
        self.count += 1
        self._write(
            _DELIVER, self.count, addresses + bytes([kind, 0, 0, 0, 0, 0, 0, coding, 0, len(data)]) + data
        )

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self.writer = writer
        with suppress(asyncio.IncompleteReadError, ConnectionError):
            while True:
                length, command, _, number = struct.unpack("!4I", await reader.readexactly(16))
                body = await reader.readexactly(length - 16)
                if command == _SUBMIT:
                    self._accept(number, body)
                elif command < _RESPONSE:
                    self._write(command | _RESPONSE, number, b"centre\0" if command == _BIND else b"")
        writer.close()

    def _accept(self, number: int, body: bytes) -> None:
        ours, rest = body.split(b"\0", 1)[1][2:].split(b"\0", 1)
        phone, rest = rest[2:].split(b"\0", 1)
        kind, (_, _, rest) = rest[0], rest[3:].split(b"\0", 2)
        wants_report, coding, data = rest[0], rest[2], rest[5 : 5 + rest[4]]
        data = data[data[0] + 1 :] if kind & _HAS_HEADER else data
        self.parts.setdefault(phone.decode(), []).append(
            data.decode("utf-16-be" if coding == _UCS2 else "ascii")
        )
        self._write(_SUBMIT | _RESPONSE, number, f"{number}\0".encode())
        if wants_report:
            dates = "submit date:2601010000 done date:2601010000"
            receipt = f"id:{number} sub:001 dlvrd:001 {dates} stat:DELIVRD err:000 text:"
            self.reply(phone.decode(), ours.decode(), receipt, _RECEIPT)

    def _write(self, command: int, number: int, body: bytes) -> None:
        self.writer.write(struct.pack("!4I", 16 + len(body), command, 0, number) + body)


@asynccontextmanager
async def running_kannel(
    config: str, folder: Path, *, box_port: int, send_port: int
) -> AsyncIterator[SmsCentre]:
    """Kannel with this configuration, connected to a new SMS centre. Its logs are in `folder`."""
    centre, boxes, file = SmsCentre(), [], folder / "kannel.conf"
    async with await asyncio.start_server(centre.serve, "127.0.0.1", 0) as server:
        smpp_port = server.sockets[0].getsockname()[1]
        file.write_text(
            f"{config}\n\ngroup = smsc\nsmsc = smpp\nhost = 127.0.0.1\nport = {smpp_port}\n"
            'transceiver-mode = true\nsmsc-username = kannel\nsmsc-password = secret\nsystem-type = ""\n'
        )
        try:
            for box, port in zip(BOXES, (box_port, send_port), strict=True):
                with (folder / f"{box.name}.log").open("wb") as log:
                    boxes.append(await asyncio.create_subprocess_exec(box, file, stdout=log, stderr=log))
                await eventually(lambda port=port: _listens(boxes[-1].pid, port))
            await eventually(lambda: centre.writer is not None)
            yield centre
        finally:
            for process in reversed(boxes):
                with suppress(ProcessLookupError):
                    process.kill()
                await process.wait()


def _listens(pid: int, port: int) -> bool:
    return any(one.laddr.port == port for one in psutil.Process(pid).net_connections())
