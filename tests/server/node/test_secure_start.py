"""Tests for the configuration that `ottla start --secure` generates."""

from pathlib import Path

import pytest

from ottla.config.config_exception import ConfigException
from ottla.server.node.first_start.quick_start import Ports
from ottla.server.node.first_start.secure_start import CLIENT_FILE, secure_properties

PORTS = Ports(9092, 9093)
ALICE = 'org.apache.kafka.common.security.plain.PlainLoginModule required username="alice" password="secret";'


@pytest.mark.parametrize("content", ["", "sasl.mechanism=PLAIN", f"sasl.jaas.config={ALICE}"])
def test_the_admin_password_is_never_overwritten(content: str, tmp_path: Path) -> None:
    (tmp_path / CLIENT_FILE).write_text(content)
    with pytest.raises(ConfigException, match="must contain the username and password of admin"):
        secure_properties(str(tmp_path), PORTS, 0)


def test_the_admin_password_is_stable_across_restarts(tmp_path: Path) -> None:
    def users() -> str:
        return secure_properties(str(tmp_path), PORTS, 0)["plain.sasl.jaas.config"].partition("user_admin")[2]

    assert users() == users()
