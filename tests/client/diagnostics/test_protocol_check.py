"""Tests that the listener check draws no conclusions from a silent node."""

import asyncio
import socket
from typing import Literal

import pytest

from ottla.client.core.settings import ClientSettings
from ottla.client.diagnostics.protocol_check import find_problem


@pytest.mark.parametrize("protocol", ["PLAINTEXT", "SSL"])
def test_a_frozen_node_is_not_reported_as_a_protocol_mismatch(protocol: Literal["PLAINTEXT", "SSL"]) -> None:
    with socket.create_server(("127.0.0.1", 0)) as frozen:
        host, port = frozen.getsockname()
        problem = asyncio.run(find_problem(host, port, ClientSettings(security_protocol=protocol), 0.05))
    assert problem is not None
    assert problem.what == "it accepts connections, but does not respond"
