"""Connectors for the workers' `plugin.path`: one that misbehaves, and one that counts."""

import asyncio
import ctypes
import os
import signal
import subprocess
import sys
import time
from collections.abc import Mapping, Sequence
from pathlib import Path

from ottla.connect import Record, Source, SourceRecord


class Ill(Source):
    """Misbehaves while its `symptom` file exists."""

    illness: str
    symptom: Path

    async def poll(self) -> list[SourceRecord]:
        if not self.symptom.exists():
            return []
        held = []
        match self.illness:
            case "raises":
                raise ValueError("the pulse of ana")
            case "exits":
                sys.exit(3)
            case "vanishes":
                os._exit(3)
            case "forks":
                time.sleep(0 if os.fork() else 600)
                os._exit(4)
            case "crashes":
                ctypes.string_at(0)
            case "leaks":
                while True:
                    held.append(b"x" * 10_000_000)
                    time.sleep(0.01)
            case "blocks":
                signal.signal(signal.SIGTERM, signal.SIG_IGN)
                subprocess.run(["sleep", "600"])
        await asyncio.sleep(0)
        return []


class Numbers(Source):
    """Counts in four columns, which its tasks share. A record is a text such as `2:17`."""

    can_resume_exactly = True
    topic: str
    limit_file: Path
    """Has the number at which to stop."""

    def split(self, tasks_max: int) -> Sequence[Mapping[str, str]]:
        return [{}] * tasks_max

    async def poll(self) -> list[SourceRecord]:
        await asyncio.sleep(0.02)
        records, limit = [], int(self.limit_file.read_text() or 0)
        for column in range(self.task.id, 4, self.task.count):
            first = (self.task.offset({"column": column}) or {"next": 0})["next"]
            records += [
                SourceRecord(
                    topic=self.topic,
                    key=str(column),
                    value=f"{column}:{number}",
                    source_partition={"column": column},
                    source_offset={"next": number + 1},
                )
                for number in range(first, min(limit, first + 10))
            ]
        return records


class Verbose(Source):
    """Wants a task whose configuration is too large for a record."""

    def split(self, tasks_max: int) -> Sequence[Mapping[str, str]]:
        return [{}, {"tables": "t" * 2_000_000}]

    async def poll(self) -> list[SourceRecord]:
        return []


def shout(record: Record) -> Record:
    return record.replace(value=str(record.value).upper())


class Slow(Source):
    """Opens only when its `gate` file has vanished."""

    gate: Path

    async def open(self) -> None:
        await asyncio.to_thread(self._wait)

    async def poll(self) -> list[SourceRecord]:
        return []

    def _wait(self) -> None:
        while self.gate.exists():
            time.sleep(0.05)
