"""Sources whose `run` method returns or whose thread exits."""

import asyncio
import sys
from collections.abc import Callable
from threading import Thread

from ottla.connect import Retry, Source, SourceRecord


def _parse() -> None:
    float("private")


def _in_thread(callback: Callable[[], object]) -> None:
    thread = Thread(target=callback)
    thread.start()
    thread.join()


class Returns(Source):
    def run(self) -> None:
        self.blocking.enqueue(SourceRecord(topic=self.task.connector, value="1"))


class LosesThread(Source):
    def run(self) -> None:
        _in_thread(_parse)
        self.task.warn("The battery is low.")
        self.blocking.wait_for_stop()


class FailsInLoop(Source):
    async def run(self) -> None:
        asyncio.get_running_loop().call_soon(float, "private")
        self.task.warn("The battery is low.")
        await asyncio.Event().wait()


class Reconnects(Source):
    _has_failed = False

    def run(self) -> None:
        if not self._has_failed:
            self._has_failed = True
            _in_thread(_parse)
            raise Retry("The thread has ended.")
        self.task.warn("The battery is low.")
        self.blocking.wait_for_stop()


class EndsInOrder(Source):
    def run(self) -> None:
        _in_thread(sys.exit)
        self.task.warn("The battery is low.")
        self.blocking.wait_for_stop()

    def close(self) -> None:
        _in_thread(lambda: self.blocking.send(SourceRecord(topic="late", value="1")))
