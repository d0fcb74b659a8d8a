"""A node keeps its current certificate if the replacement is unusable."""

import os
import ssl
import time
from pathlib import Path

import pytest

from ottla.net.tls.contexts import server_context
from ottla.net.tls.current_context import CurrentContext
from ottla.net.tls.issuing import Authority
from ottla.net.tls.self_test import check_nodes_can_connect
from ottla.net.tls.settings import TlsError, TlsSettings

NOW_MS = int(time.time() * 1_000)
LONG_AGO_MS = 631_152_000_000
OURS, FOREIGN = Authority.create(NOW_MS), Authority.create(NOW_MS)
HOSTS = ("node-1", "localhost")


class Node:
    """A listener whose certificate is in a file, which can be replaced."""

    def __init__(self, directory: Path) -> None:
        self._file = directory / "node-1.pem"
        self._file.write_bytes(OURS.issue("node-1", HOSTS, NOW_MS))
        self._settings = TlsSettings(
            keystore_location=str(self._file),
            truststore_certificates=OURS.certificate.decode(),
            allow_dn_changes=False,
            allow_san_changes=False,
        )
        self.context = CurrentContext(self._create, lambda: self._settings)

    @staticmethod
    def _create(settings: TlsSettings) -> ssl.SSLContext:
        context = server_context(settings)
        check_nodes_can_connect(context, settings)
        return context

    def accepts(self, certificate: bytes) -> bool:
        """Replace the file, and return whether new connections use it."""
        before = self.context()
        self._file.write_bytes(certificate + b"\n")
        return self.context() is not before


@pytest.fixture
def node(tmp_path: Path) -> Node:
    return Node(tmp_path)


def test_a_renewed_certificate_is_used_and_logged(node: Node, caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level("INFO")
    assert node.accepts(OURS.issue("node-1", HOSTS, NOW_MS))
    assert caplog.messages[-1].endswith("/node-1.pem")


@pytest.mark.parametrize(
    ("certificate", "reason"),
    [
        (OURS.issue("node-1", HOSTS, LONG_AGO_MS), "expired"),
        (OURS.issue("node-2", HOSTS, NOW_MS), "DistinguishedName does not match"),
        (OURS.issue("node-1", ("node-1",), NOW_MS), "SubjectAltNames do not match"),
        (FOREIGN.issue("node-1", HOSTS, NOW_MS), "Nodes with these certificates can't connect to each other"),
    ],
    ids=["expired", "another node", "missing host", "foreign authority"],
)
def test_an_unusable_certificate_is_ignored(
    node: Node, certificate: bytes, reason: str, caplog: pytest.LogCaptureFixture
) -> None:
    assert not node.accepts(certificate)
    assert reason in caplog.text


def test_a_listener_without_peer_nodes_also_rejects_expired_certificates(tmp_path: Path) -> None:
    path = tmp_path / "node.pem"
    path.write_bytes(OURS.issue("node", HOSTS, NOW_MS))
    current = CurrentContext(server_context, lambda: TlsSettings(keystore_location=str(path)))
    before = current()
    path.write_bytes(OURS.issue("node", HOSTS, LONG_AGO_MS) + b"\n")
    assert current() is before


def test_a_node_certificate_from_an_untrusted_ca_is_rejected() -> None:
    pem = FOREIGN.issue("node", HOSTS, NOW_MS).decode()
    key, end, certificate = pem.partition("-----END PRIVATE KEY-----\n")
    settings = TlsSettings(
        keystore_key=key + end,
        keystore_certificate_chain=certificate,
        truststore_certificates=OURS.certificate.decode(),
    )
    with pytest.raises(TlsError, match="unable to get local issuer certificate"):
        check_nodes_can_connect(server_context(settings), settings)


def write_secret(directory: Path, issuer: Authority, *trusted: Authority) -> None:
    """Write the files of a TLS Secret of Kubernetes."""
    key, end, certificate = issuer.issue("node", HOSTS, NOW_MS).partition(b"-----END PRIVATE KEY-----")
    (directory / "tls.key").write_bytes(key + end)
    (directory / "tls.crt").write_bytes(certificate)
    (directory / "ca.crt").write_bytes(b"".join(authority.certificate for authority in trusted))


def secret_settings(directory: Path) -> TlsSettings:
    return TlsSettings(
        keystore_location=str(directory),
        truststore_location=str(directory / "ca.crt"),
        client_auth="required",
    )


def test_a_renewed_kubernetes_secret_is_used(tmp_path: Path) -> None:
    write_secret(tmp_path, OURS, OURS)
    current = CurrentContext(server_context, lambda: secret_settings(tmp_path))
    before = current()
    write_secret(tmp_path, OURS, OURS)
    os.utime(tmp_path / "tls.crt", (0, 0))  # the clock of the file system may not have advanced
    assert current() is not before


def test_nodes_signed_by_the_old_and_new_ca_connect_while_both_are_trusted(tmp_path: Path) -> None:
    write_secret(tmp_path, OURS, OURS, FOREIGN)
    old = server_context(secret_settings(tmp_path))
    write_secret(tmp_path, FOREIGN, OURS, FOREIGN)
    check_nodes_can_connect(old, secret_settings(tmp_path))


def test_a_directory_may_hold_the_key_and_certificate_in_one_file(tmp_path: Path) -> None:
    (tmp_path / "tls-combined.pem").write_bytes(OURS.issue("node", HOSTS, NOW_MS))
    (tmp_path / "ca.crt").write_bytes(OURS.certificate)
    check_nodes_can_connect(server_context(secret_settings(tmp_path)), secret_settings(tmp_path))
