"""Tests that connections never use up the file descriptors that the logs need."""

import resource
import socket
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path

import pytest

from ottla.protocol.wire.messages.api_versions_request import ApiVersionsRequest
from ottla.server.network.socket_limit import SocketLimit
from ottla.server.runtime.loop.clock import Clock
from tests.support.nodes.ottla_node import OttlaNode
from tests.support.process_limits import process_limits
from tests.system.differential.batches import batch
from tests.system.differential.recorder import Connection, Recorder
from tests.system.differential.sections.requests import append
from tests.system.fuzz.listeners import (
    BEFORE_LOGIN,
    BROKER,
    TLS,
    choose_ports,
    listener_environment,
    listener_settings,
    log_in,
)


class _LimitedNode(OttlaNode):
    """A node that starts with a soft limit of 128 open files, and a hard limit of 256."""

    def command(self) -> list[str]:
        return ["sh", "-c", 'ulimit -S -n 128 && ulimit -H -n 256 && exec "$@"', "sh", *super().command()]


@contextmanager
def _running(node: OttlaNode) -> Iterator[None]:
    try:
        node.start()
        yield
    finally:
        node.kill()


@pytest.mark.integration
def test_idle_unauthenticated_connections_do_not_starve_logs_or_other_clients(tmp_path: Path) -> None:
    ports = choose_ports()
    overrides = [f"{name}={value}" for name, value in listener_settings(ports, tmp_path).items()]
    node = _LimitedNode(tmp_path, port=ports[BROKER], overrides=overrides)
    node.environment |= listener_environment(tmp_path)
    with _running(node), closing(Recorder(node.port)) as recorder, ExitStack() as idle:
        assert node.process is not None
        for number in range(400):
            port = ports[TLS if number % 2 else BEFORE_LOGIN]
            idle.enter_context(socket.create_connection(("127.0.0.1", port), timeout=10))
            recorder.send("api_versions", 0, ApiVersionsRequest())
        recorder.create("many", 100)
        append(recorder, "many", batch("a"))
        with closing(Connection(ports[BEFORE_LOGIN])) as newcomer:
            log_in(newcomer, "eve")
        assert process_limits(node.process.pid, resource.RLIMIT_NOFILE) == (256, 256)
    assert "Too many open files" not in node.output.read_text()


def test_authenticated_clients_leave_sockets_free_for_the_controller() -> None:
    limit = SocketLimit(16, Clock())
    clients = [limit.add(object(), lambda: False, is_for_controller=False) for _ in range(20)]
    nodes = [limit.add(object(), lambda: False, is_for_controller=True) for _ in range(20)]
    assert (sum(clients), sum(nodes)) == (14, 2)
