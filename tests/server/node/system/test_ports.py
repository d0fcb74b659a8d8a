"""Tests for checking that ports are free before startup."""

import socket

import pytest

from ottla.protocol.security_protocol import SecurityProtocol
from ottla.server.network.listener import Listener
from ottla.server.node.first_start.quick_start import choose_ports
from ottla.server.node.system.ports import PortTaken, check_ports, free_port, is_free


def test_a_port_with_a_listener_is_not_free() -> None:
    with socket.create_server(("127.0.0.1", 0)) as taken:
        port = taken.getsockname()[1]
        assert not is_free(port)
        listener = Listener("PLAINTEXT", "broker", "127.0.0.1", port, SecurityProtocol.PLAINTEXT)
        expected = (
            f"Socket server failed to bind to 127.0.0.1:{port}: Address already in use. "
            r"Stop the program that is using the port, or change listeners \(--port\)\."
        )
        with pytest.raises(PortTaken, match=expected):
            check_ports((listener,))


def test_an_unknown_host_is_named_in_the_error() -> None:
    listener = Listener("PLAINTEXT", "broker", "nowhere.invalid", 9092, SecurityProtocol.PLAINTEXT)
    with pytest.raises(PortTaken, match=r"bind to nowhere\.invalid:9092: unknown host nowhere\.invalid"):
        check_ports((listener,))


def test_a_non_local_address_is_rejected() -> None:
    listener = Listener("PLAINTEXT", "broker", "192.0.2.1", 9092, SecurityProtocol.PLAINTEXT)
    with pytest.raises(PortTaken, match=r"192\.0\.2\.1:9092: Can(not|'t) assign requested address"):
        check_ports((listener,))


def test_a_free_port_can_be_bound() -> None:
    with socket.create_server(("127.0.0.1", free_port())):
        pass


def test_the_controller_uses_the_next_free_port() -> None:
    with socket.create_server(("127.0.0.1", 0)) as taken:
        port = taken.getsockname()[1] - 1
        chosen = choose_ports(port)
        assert chosen.broker == port
        assert chosen.controller > port + 1


def test_the_controller_leaves_reserved_ports_alone() -> None:
    usual = choose_ports(0)
    assert choose_ports(usual.broker, reserved=[usual.controller]).controller != usual.controller
