"""Run the README's commands in a fresh clone, as a new user would, and print how long they take.

    python3 -m tests.docs.newcomer [--at-once | --compiled] [--hospital]

It needs only Python and make. The commands use their default ports.
"""

import argparse
import json
import os
import signal
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from threading import Event, Thread
from urllib.request import ProxyHandler, build_opener

from tests.support.waiting import wait_until

_READY_WITHIN_S = 600
_ROUND_TRIP = """
import ottla.client.blocking, ottla.streams  # as the README's examples do
from confluent_kafka import Consumer, Producer

servers = {"bootstrap.servers": "localhost:9092"}
producer = Producer(servers)
producer.produce("admissions", b"bed 7")
assert producer.flush(60) == 0
consumer = Consumer(servers | {"group.id": "ward", "auto.offset.reset": "earliest"})
consumer.subscribe(["admissions"])
assert consumer.poll(60).value() == b"bed 7"
consumer.close()
"""


class Terminal:
    """Runs `make TARGET`, and copies its output."""

    def __init__(self, target: str, expected: str) -> None:
        self._target = target
        self._started_s = time.monotonic()
        self._has_printed = Event()
        self.process = subprocess.Popen(
            ["make", target],
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            errors="replace",
            process_group=0,
        )
        self._reader = Thread(target=self._copy_output, args=[expected], daemon=True)
        self._reader.start()

    def _copy_output(self, expected: str) -> None:
        for line in self.process.stdout or ():
            if "] INFO " not in line:
                sys.stdout.write(line)
            if expected in line and not self._has_printed.is_set():
                sys.stdout.write(f"Time of make {self._target}: {time.monotonic() - self._started_s:.0f} s\n")
                self._has_printed.set()
            sys.stdout.flush()

    def wait_for_output(self, timeout_s: float = _READY_WITHIN_S) -> None:
        """Wait for the expected text. Exits if the command ends without it, or after the timeout."""
        while self._reader.is_alive() and time.monotonic() < self._started_s + timeout_s:
            if self._has_printed.wait(1):
                return
        if not self._has_printed.is_set():
            sys.exit(f"make {self._target} has failed.")


@contextmanager
def _make(target: str, expected: str) -> Iterator[Terminal]:
    terminal = Terminal(target, expected)
    try:
        yield terminal
    finally:
        with suppress(ProcessLookupError):
            os.killpg(terminal.process.pid, signal.SIGINT)
        terminal.process.wait(120)


def _is_hospital_green() -> bool:
    with build_opener(ProxyHandler({})).open("http://localhost:8403/state", timeout=60) as response:
        return bool(json.load(response)["check"]["state"] == "green")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--at-once", action="store_true", help="start the tests before the node is ready")
    parser.add_argument("--compiled", action="store_true", help="start the tests after the compiler")
    parser.add_argument("--hospital", action="store_true", help="also run make hospital")
    options = parser.parse_args()
    if Path(".venv").exists() or Path("data").exists():
        sys.exit("This is not a new clone: it has .venv or data.")
    signal.signal(signal.SIGINT, signal.default_int_handler)  # the commands would inherit an ignored signal
    with _make("start", "localhost:9092; console http://localhost:9021") as node:
        if not options.at_once:
            node.wait_for_output()
        if options.compiled:
            subprocess.run(["make", "compiled"], check=True)
        with _make("test", " passed") as tests:
            node.wait_for_output()
            tests.wait_for_output(timeout_s=1_800)
            if tests.process.wait():
                sys.exit("make test has failed.")
        subprocess.run([".venv/bin/python", "-I", "-c", _ROUND_TRIP], check=True)
    if options.hospital:
        with _make("hospital", "Ctrl-C") as hospital:
            hospital.wait_for_output()
            wait_until(_is_hospital_green, timeout_s=_READY_WITHIN_S, interval_s=1)


if __name__ == "__main__":
    main()
