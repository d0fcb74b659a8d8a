"""A slow name server delays only the connections that need its response."""

import asyncio
import socket
import subprocess
import sys
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import Future
from threading import Event
from typing import Any

import pytest

from ottla.net.channel import Channel, Disconnected, Unreachable
from ottla.net.resolver import Resolver
from tests.support.oracle.ports import free_ports


@pytest.fixture
def lookups(monkeypatch: pytest.MonkeyPatch) -> Iterator[Counter[str]]:
    """Count the lookups of each name. Those of names that begin with `stopped` hang."""
    counts = Counter[str]()
    ended = Event()

    def getaddrinfo(host: str, *_: Any, **__: Any) -> Any:
        counts[host] += 1
        if host.startswith("stopped"):
            ended.wait()
            raise socket.gaierror(socket.EAI_AGAIN, "Temporary failure in name resolution")
        return [(socket.AF_INET, socket.SOCK_STREAM, 6, "", ("127.0.0.1", 0))]

    monkeypatch.setattr(socket, "getaddrinfo", getaddrinfo)
    yield counts
    ended.set()


async def time_out(host: str) -> None:
    with pytest.raises(Disconnected):
        await Channel(host, 9092, "test").open(timeout_s=0.002)


def test_retries_share_one_lookup(lookups: Counter[str]) -> None:
    for _ in range(3):
        asyncio.run(time_out("stopped"))
    assert lookups["stopped"] <= 1


@pytest.mark.usefixtures("lookups")
def test_hanging_lookups_do_not_delay_other_names() -> None:
    async def connect() -> None:
        await asyncio.gather(*(time_out(f"stopped-{number}") for number in range(40)))
        with pytest.raises(Unreachable):
            await Channel("running", free_ports(1)[0], "test").open(timeout_s=60)

    asyncio.run(connect())


def test_a_process_can_exit_during_a_lookup() -> None:
    program = """
import asyncio, contextlib, socket, threading
from ottla.net.channel import Channel, Disconnected
socket.getaddrinfo = lambda *_, **__: threading.Event().wait()
with contextlib.suppress(Disconnected):
    asyncio.run(Channel("stopped", 9092, "test").open(timeout_s=0.01))
"""
    subprocess.run([sys.executable, "-c", program], check=True, timeout=60)


@pytest.mark.parametrize(
    ("duration_s", "age_s", "is_reused"), [(10, 29, True), (10, 31, False), (0.001, 0.1, False)]
)
def test_a_lookup_result_is_reused_only_if_the_lookup_was_slow(
    duration_s: float, age_s: float, is_reused: bool
) -> None:
    now_s = 0.0
    resolver = Resolver(lambda host, result: None, lambda: now_s)
    first = resolver.look_up("broker")
    now_s += duration_s
    first.set_result(["10.0.0.1"])
    now_s += age_s
    assert (resolver.look_up("broker") is first) == is_reused


def test_a_failed_lookup_is_not_reused() -> None:
    def fail(host: str, result: Future[list[str]]) -> None:
        result.set_exception(socket.gaierror())

    resolver = Resolver(fail, lambda: 0.0)
    assert resolver.look_up("broker") is not resolver.look_up("broker")
