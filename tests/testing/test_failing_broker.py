"""Tests that a failing broker doesn't hang the tests that use it."""

import asyncio
import socket
from typing import NoReturn

import pytest

from ottla.server.core.raft.core import RaftCore
from ottla.server.node.node import Node
from ottla.server.node.roles.broker_server import BrokerServer
from ottla.testing import broker, brokers
from ottla.testing.brokers import running_node
from tests.support.waiting import wait_until


class FailingCore(RaftCore):
    """Replaces the core of one node. A patch of RaftCore would also halt the brokers of other tests."""

    def step(self, *_: object, **__: object) -> NoReturn:
        raise LookupError("a bug")


def break_core(node: Node) -> None:
    assert node.replica is not None
    node.replica.driver.core.__class__ = FailingCore


def is_refused(port: int) -> bool:
    with socket.socket() as client:
        return client.connect_ex(("127.0.0.1", port)) != 0


def test_a_halted_broker_closes_its_port_and_raises_the_reason() -> None:
    def use_broker() -> None:
        with running_node() as (node, ports, _):
            break_core(node)
            wait_until(lambda: is_refused(ports.broker), "a closed port")

    with pytest.raises(RuntimeError, match=r"The broker has ended: .*a bug"):
        use_broker()


def test_a_halt_during_shutdown_raises_the_reason() -> None:
    with pytest.raises(RuntimeError, match=r"The broker has ended: .*a bug"), running_node() as (node, _, _):
        break_core(node)


def test_a_halt_during_startup_raises_the_reason(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("ottla.server.node.roles.quorum_replica.RaftCore", FailingCore)
    with pytest.raises(RuntimeError, match=r"The broker has ended: .*a bug"), broker():
        pass


def test_a_hung_shutdown_reports_what_is_pending(monkeypatch: pytest.MonkeyPatch) -> None:
    async def wait_forever(_: BrokerServer) -> None:
        await asyncio.Event().wait()

    monkeypatch.setattr(BrokerServer, "stop", wait_forever)
    with pytest.raises(TimeoutError, match=r"(?s)did not stop within 0.2 s.*wait_forever"), broker():
        monkeypatch.setattr(brokers, "_TIMEOUT_S", 0.2)
