"""Tests that new certificates are validated before a running broker uses them."""

import time
from pathlib import Path

import pytest

from ottla.config.config_exception import ConfigException
from ottla.server.config.broker_values import BrokerValues
from ottla.server.node.security.certificate_changes import check_certificates
from ottla.server.node.security.certificate_files import create_certificate

NOW_MS = int(time.time() * 1_000)
KEY = "listener.name.clients.ssl.keystore.location"


@pytest.fixture
def first(tmp_path: Path) -> str:
    return create_certificate(str(tmp_path), "node-1", ["node-1", "localhost"], NOW_MS)


def change(before: str, after: str, **more: str) -> None:
    given = {f"ssl.allow.{name}.changes": value for name, value in more.items()}
    check_certificates("CLIENTS", BrokerValues({KEY: before}), BrokerValues({KEY: after, **given}))


def test_a_renewed_certificate_is_accepted(first: str, tmp_path: Path) -> None:
    renewed = create_certificate(str(tmp_path / "new"), "node-1", ["node-1", "localhost", "more"], NOW_MS)
    change(first, renewed)


def test_a_new_certificate_must_be_for_the_same_node(first: str, tmp_path: Path) -> None:
    other = create_certificate(str(tmp_path), "node-2", ["node-1", "localhost"], NOW_MS)
    with pytest.raises(
        ConfigException, match="DistinguishedName does not match: existing=CN=node-1, new=CN=node-2"
    ):
        change(first, other)
    change(first, other, dn="true")
    fewer = create_certificate(str(tmp_path / "fewer"), "node-1", ["node-1"], NOW_MS)
    with pytest.raises(ConfigException, match="SubjectAltNames do not match"):
        change(first, fewer)
    change(first, fewer, san="true")


def test_a_missing_file_is_rejected(first: str) -> None:
    with pytest.raises(ConfigException, match="Validation of dynamic config update of SSLFactory failed"):
        change(first, "/missing.pem")
