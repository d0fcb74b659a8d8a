"""A blood analyser. Like a real one, it knows HL7 over MLLP and nothing of Kafka."""

import asyncio
from contextlib import closing, suppress
from random import Random
from typing import Final

_START, _END = b"\x0b", b"\x1c\r"
_HEADER: Final = "MSH|^~\\&|ANALYSER|HOSPITAL|||20260101000000||{type}|{id}|P|2.5.1\r"


async def run_analyser(listen: tuple[str, int], results: tuple[str, int]) -> None:
    """Take orders at one address, and send their results to the other."""
    samples = asyncio.Queue[tuple[str, str]]()

    async def take_orders(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with closing(writer), suppress(OSError, asyncio.IncompleteReadError):
            while message := (await reader.readuntil(_END)).strip(_START + _END).decode():
                fields = {line[:3]: line.split("|") for line in message.split("\r")}
                samples.put_nowait((fields["PID"][3], fields["OBR"][2]))
                writer.write(_frame("ACK", fields["MSH"][9], f"MSA|AA|{fields['MSH'][9]}\r"))

    async with await asyncio.start_server(take_orders, *listen):
        while True:
            patient, order = await samples.get()
            await asyncio.sleep(0.5)
            glucose = Random(order).randint(70, 160)
            flag = "H" if glucose > 140 else "N"
            result = f"PID|1||{patient}\rOBR|1|{order}\rOBX|1|NM|2345-7^Glucose^LN||{glucose}|mg/dL||{flag}\r"
            while not await _is_accepted(results, _frame("ORU^R01", order, result)):
                await asyncio.sleep(1)


async def _is_accepted(address: tuple[str, int], frame: bytes) -> bool:
    with suppress(OSError, asyncio.IncompleteReadError):
        reader, writer = await asyncio.open_connection(*address)
        with closing(writer):
            writer.write(frame)
            return b"MSA|AA" in await asyncio.wait_for(reader.readuntil(_END), 30)
    return False


def _frame(type_: str, id_: str, segments: str) -> bytes:
    return _START + (_HEADER.format(type=type_, id=id_) + segments).encode() + _END
