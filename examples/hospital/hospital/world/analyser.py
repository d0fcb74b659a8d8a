"""A simulated blood analyser. Like a real one, it speaks HL7 over MLLP and knows nothing about Kafka."""

import asyncio
import sqlite3
from contextlib import closing, suppress
from random import Random
from typing import Final

_START = b"\x0b"
_END = b"\x1c\r"
_HEADER: Final = "MSH|^~\\&|ANALYSER|HOSPITAL|||20260101000000||{type}|{id}|P|2.5.1\r"


async def run_analyser(listen: tuple[str, int], results: tuple[str, int], file: str = "samples.db") -> None:
    """Accept orders on `listen`, and send their results to `results`.

    Connect never resends an acknowledged order, so pending orders are stored on disk.
    """
    samples = sqlite3.connect(file, isolation_level=None)
    samples.execute("CREATE TABLE IF NOT EXISTS samples (patient, id PRIMARY KEY)")

    async def take_orders(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with closing(writer), suppress(OSError, asyncio.IncompleteReadError):
            while message := (await reader.readuntil(_END)).strip(_START + _END).decode():
                fields = {line[:3]: line.split("|") for line in message.split("\r")}
                samples.execute("REPLACE INTO samples VALUES (?, ?)", (fields["PID"][3], fields["OBR"][2]))
                writer.write(_frame("ACK", fields["MSH"][9], f"MSA|AA|{fields['MSH'][9]}\r"))

    with closing(samples):
        async with await asyncio.start_server(take_orders, *listen):
            while True:
                await asyncio.sleep(0.5)
                for patient, order in samples.execute("SELECT * FROM samples LIMIT 1").fetchall():
                    if await _try_send(results, _result(patient, order)):
                        samples.execute("DELETE FROM samples WHERE id = ?", [order])


def _result(patient: str, order: str) -> bytes:
    glucose = Random(order).randint(70, 160)
    flag = "H" if glucose > 140 else "N"
    segments = f"PID|1||{patient}\rOBR|1|{order}\rOBX|1|NM|2345-7^Glucose^LN||{glucose}|mg/dL||{flag}\r"
    segments += "OBX|2|SN|1988-5^CRP^LN||<^5|mg/L||N\r"
    return _frame("ORU^R01", order, segments)


async def _try_send(address: tuple[str, int], frame: bytes) -> bool:
    with suppress(OSError, asyncio.IncompleteReadError):
        reader, writer = await asyncio.open_connection(*address)
        with closing(writer):
            writer.write(frame)
            async with asyncio.timeout(30):
                return b"MSA|AA" in await reader.readuntil(_END)
    return False


def _frame(type_: str, id_: str, segments: str) -> bytes:
    return _START + (_HEADER.format(type=type_, id=id_) + segments).encode() + _END
