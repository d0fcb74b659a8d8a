"""Tests for `ottla health` with secured nodes and with nodes that it cannot find."""

import asyncio
import gc
import ssl
import time
from pathlib import Path
from typing import cast

import pytest

from ottla.cli.main import run
from ottla.server.node.security.certificate_files import (
    AUTHORITY,
    create_certificate,
    create_client_properties,
)
from tests.net.test_dialer import SmallestNode
from tests.server.requests.node_with_logins import PLAIN_MODULE, node_with_logins


def check_secure_node(directory: Path, protocol: str, *options: str) -> int:
    """Return the exit code for a listener with TLS. With the protocol SSL it requires a certificate."""
    settings = {
        "ssl.keystore.location": create_certificate(
            str(directory), "node", ["127.0.0.1"], int(time.time() * 1000)
        ),
        "ssl.truststore.location": str(directory / AUTHORITY),
        "ssl.client.auth": "required",
    }

    async def check() -> int:
        async with node_with_logins(settings, protocol) as port:
            return await asyncio.to_thread(run, ["health", f"127.0.0.1:{port}", *options])

    return asyncio.run(check())


def test_a_node_with_tls_and_sasl_is_healthy(tmp_path: Path) -> None:
    assert check_secure_node(tmp_path, "SASL_SSL") == 0


def test_the_client_certificate_from_the_command_config_is_used_for_mtls(tmp_path: Path) -> None:
    file = create_client_properties(str(tmp_path), "node")
    assert check_secure_node(tmp_path, "SSL", "--command-config", file) == 0


@pytest.mark.parametrize(("password", "exit_code"), [("secret", 0), ("wrong", 1)])
def test_the_credentials_in_the_command_config_are_checked(
    password: str, exit_code: int, tmp_path: Path
) -> None:
    file = tmp_path / "client.properties"
    file.write_text(
        f"security.protocol=SASL_SSL\nssl.truststore.location={tmp_path / AUTHORITY}\nsasl.mechanism=PLAIN\n"
        f'sasl.jaas.config={PLAIN_MODULE} username="ana" password="{password}";\n'
    )
    assert check_secure_node(tmp_path, "SASL_SSL", f"--command-config={file}") == exit_code


def test_no_socket_leaks_if_the_node_does_not_acknowledge_tls_shutdown(tmp_path: Path) -> None:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(create_certificate(str(tmp_path), "node", ["127.0.0.1"], int(time.time() * 1000)))
    file = tmp_path / "client.properties"
    file.write_text(f"security.protocol=SSL\nssl.truststore.location={tmp_path / AUTHORITY}\n")

    class DeafNode(SmallestNode):
        def data_received(self, data: bytes) -> None:
            super().data_received(data)
            transports.append(cast("asyncio.Transport", self.transport))
            transports[-1].pause_reading()

    async def check() -> None:
        async with await asyncio.get_running_loop().create_server(DeafNode, "127.0.0.1", ssl=context) as node:
            address = f"127.0.0.1:{node.sockets[0].getsockname()[1]}"
            assert await asyncio.to_thread(run, ["health", address, "--command-config", str(file)]) == 0
            transports[0].abort()

    transports: list[asyncio.Transport] = []
    asyncio.run(check())
    gc.collect()  # an open socket raises a ResourceWarning


def test_the_error_explains_how_to_specify_a_node_if_there_is_no_properties_file(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    assert run(["health", str(tmp_path / "server.properties")]) == 1
    assert "health HOST:PORT" in capsys.readouterr().err


def test_a_node_checked_via_its_properties_file_need_not_trust_its_own_certificate(
    tmp_path: Path,
) -> None:
    now_ms, file = int(time.time() * 1000), tmp_path / "server.properties"
    settings = {"ssl.keystore.location": create_certificate(str(tmp_path), "node", ["kafka.example"], now_ms)}

    async def check() -> int:
        async with node_with_logins(settings, "SASL_SSL") as port:
            own = {
                "process.roles": "broker",
                "node.id": "1",
                "listeners": f"SASL_SSL://127.0.0.1:{port}",
                "inter.broker.listener.name": "SASL_SSL",
                "listener.security.protocol.map": "SASL_SSL:SASL_SSL,CONTROLLER:PLAINTEXT",
                "controller.listener.names": "CONTROLLER",
                "controller.quorum.bootstrap.servers": "127.0.0.1:1",
            }
            file.write_text("".join(f"{key}={value}\n" for key, value in (settings | own).items()))
            return await asyncio.to_thread(run, ["health", str(file)])

    assert asyncio.run(check()) == 0
