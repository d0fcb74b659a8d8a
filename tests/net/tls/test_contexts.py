"""Tests for loading certificates and keys from the file formats that Kafka supports."""

import os
import ssl
import subprocess
import tempfile
from pathlib import Path

import pytest

from ottla.net.tls.contexts import client_context, server_context
from ottla.net.tls.current_context import CurrentContext
from ottla.net.tls.settings import TlsError, TlsSettings
from tests.support.certificates import Certificates, create_certificates

pytestmark = pytest.mark.needs("openssl")


@pytest.fixture(scope="module")
def files(tmp_path_factory: pytest.TempPathFactory) -> Certificates:
    return create_certificates(tmp_path_factory.mktemp("certificates"))


def run(*command: str | Path) -> None:
    subprocess.run(command, check=True, capture_output=True)


def pkcs12(files: Certificates) -> Path:
    path = files.server.with_suffix(".p12")
    if not path.exists():
        run("openssl", "pkcs12", "-export", "-in", files.server, "-out", path, "-passout", "pass:secret")
    return path


def connect(server: TlsSettings, client: TlsSettings) -> object:
    """Complete a handshake in memory, and return the server's certificate."""
    to_server, to_client = ssl.MemoryBIO(), ssl.MemoryBIO()
    ends = [
        client_context(client).wrap_bio(to_client, to_server, server_hostname="127.0.0.1"),
        server_context(server).wrap_bio(to_server, to_client, server_side=True),
    ]
    waiting = list(ends)
    while waiting:
        for end in list(waiting):
            try:
                end.do_handshake()
            except ssl.SSLWantReadError:
                continue
            waiting.remove(end)
    return ends[0].getpeercert()


def test_pem_files_are_read(files: Certificates) -> None:
    server = TlsSettings(keystore_location=str(files.server))
    assert connect(server, TlsSettings(truststore_location=str(files.authority)))


def test_pem_files_may_come_from_notepad(files: Certificates, tmp_path: Path) -> None:
    def saved(path: Path, name: str, encoding: str = "utf-8-sig") -> str:
        (tmp_path / name).write_text(path.read_text(), encoding, newline="\r\n")
        return str(tmp_path / name)

    client = TlsSettings(truststore_location=saved(files.authority, "ca.crt"))
    assert connect(TlsSettings(keystore_location=saved(files.server, "both.pem")), client)

    for suffix in (".key", ".crt"):
        saved(files.server.with_suffix(suffix), f"tls{suffix}")
    assert connect(TlsSettings(keystore_location=str(tmp_path)), client)

    with pytest.raises(TlsError, match="Save it as UTF-8"):
        server_context(TlsSettings(keystore_location=saved(files.server, "wide.pem", "utf-16")))


def test_pem_strings_are_read(files: Certificates) -> None:
    key, certificate = files.server.with_suffix(".key"), files.server.with_suffix(".crt")
    server = TlsSettings(keystore_key=key.read_text(), keystore_certificate_chain=certificate.read_text())
    assert connect(server, TlsSettings(truststore_certificates=files.authority.read_text()))


def test_pkcs12_files_are_read(files: Certificates) -> None:
    server = TlsSettings(keystore_location=str(pkcs12(files)), keystore_password="secret")
    assert connect(server, TlsSettings(truststore_location=str(files.authority)))


@pytest.mark.needs("java")
@pytest.mark.parametrize("kind", ["JKS", "PKCS12"])
def test_keytool_stores_are_read(files: Certificates, tmp_path: Path, kind: str) -> None:
    key_password = "secret3" if kind == "JKS" else "secret2"  # PKCS12 files of Java have one password
    keys, trusted = tmp_path / "keys", tmp_path / "trusted"
    stored = ("-storetype", kind, "-storepass", "secret2")
    passwords = ("-deststorepass", "secret2", "-destkeypass", key_password)
    import_key = ("-importkeystore", "-srckeystore", pkcs12(files), "-srcstorepass", "secret")
    run("keytool", *import_key, "-destkeystore", keys, "-deststoretype", kind, *passwords)
    run("keytool", "-importcert", "-noprompt", "-file", files.authority, "-keystore", trusted, *stored)
    assert connect(
        TlsSettings(keystore_location=str(keys), keystore_password="secret2", key_password=key_password),
        TlsSettings(truststore_location=str(trusted), truststore_password="secret2"),
    )


def test_a_certificate_for_another_host_is_rejected(files: Certificates) -> None:
    trust = TlsSettings(truststore_location=str(files.authority))
    with pytest.raises(ssl.SSLCertVerificationError, match="IP address mismatch"):
        connect(TlsSettings(keystore_location=str(files.client)), trust)
    connect(
        TlsSettings(keystore_location=str(files.client)), trust._replace(endpoint_identification_algorithm="")
    )


def asks_for_certificates(files: Certificates, client_auth: str) -> TlsSettings:
    return TlsSettings(
        keystore_location=str(files.server),
        truststore_location=str(files.authority),
        client_auth=client_auth,
        enabled_protocols=("TLSv1.2",),  # with 1.3, the client completes its handshake before it is refused
    )


def test_ssl_client_auth_required_rejects_clients_without_a_certificate(files: Certificates) -> None:
    trust = TlsSettings(truststore_location=str(files.authority))
    with pytest.raises(ssl.SSLError, match="PEER_DID_NOT_RETURN_A_CERTIFICATE"):
        connect(asks_for_certificates(files, "required"), trust)
    connect(asks_for_certificates(files, "required"), trust._replace(keystore_location=str(files.client)))


def test_ssl_client_auth_requested_accepts_clients_without_a_certificate(files: Certificates) -> None:
    connect(asks_for_certificates(files, "requested"), TlsSettings(truststore_location=str(files.authority)))


def test_cipher_suites_use_their_java_names(files: Certificates) -> None:
    suites = ("TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384", "TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256")
    context = server_context(TlsSettings(keystore_location=str(files.server), cipher_suites=suites))
    names = [cipher["name"] for cipher in context.get_ciphers() if not cipher["name"].startswith("TLS_")]
    assert names == ["ECDHE-RSA-AES256-GCM-SHA384", "ECDHE-RSA-CHACHA20-POLY1305"]
    assert context.maximum_version is ssl.TLSVersion.TLSv1_2


def test_ssl_enabled_protocols_limits_the_versions(files: Certificates) -> None:
    newest = TlsSettings(keystore_location=str(files.server), enabled_protocols=("TLSv1.3",))
    older = TlsSettings(truststore_location=str(files.authority), enabled_protocols=("TLSv1.2",))
    with pytest.raises(ssl.SSLError, match="UNSUPPORTED_PROTOCOL"):
        connect(newest, older)


def test_invalid_stores_are_rejected_with_a_reason(files: Certificates, tmp_path: Path) -> None:
    def reason(**settings: str) -> str:
        with pytest.raises(TlsError) as raised:
            server_context(TlsSettings(**settings))  # type: ignore[arg-type]
        return str(raised.value)

    assert reason() == "An SSL listener needs a key store. Set ssl.keystore.location."
    missing = str(tmp_path / "missing")
    assert reason(keystore_location=missing).endswith(f"{missing}: No such file or directory")
    assert "Invalid password" in reason(keystore_location=str(pkcs12(files)), keystore_password="wrong")
    assert "contains no private key" in reason(keystore_location=str(files.authority))
    empty = tmp_path / "empty.pem"
    empty.write_text("")
    assert reason(keystore_location=str(empty)).endswith("empty.pem is not a PEM, PKCS12 or JKS file.")
    keys = {"keystore_location": str(files.server)}
    assert reason(**keys, truststore_location=missing).startswith("Failed to load SSL truststore")
    assert reason(**keys, truststore_location="/dev/null").endswith("it is not a regular file")


def test_unknown_cipher_suites_are_rejected(files: Certificates) -> None:
    settings = TlsSettings(keystore_location=str(files.server), cipher_suites=("TLS_RSA_NONSENSE",))
    with pytest.raises(TlsError, match=r"None of the suites in ssl\.cipher\.suites .*: TLS_RSA_NONSENSE"):
        server_context(settings)


def test_an_encrypted_key_needs_its_password(files: Certificates, tmp_path: Path) -> None:
    encrypted = tmp_path / "encrypted.pem"
    run("openssl", "pkcs8", "-topk8", "-in", files.server, "-out", encrypted, "-passout", "pass:secret")
    encrypted.write_text(encrypted.read_text() + files.server.with_suffix(".crt").read_text())
    settings = TlsSettings(keystore_location=str(encrypted))
    with pytest.raises(TlsError, match=r"The private key is encrypted\. Set ssl\.key\.password\."):
        server_context(settings)
    with pytest.raises(TlsError, match=r"ssl\.key\.password"):
        server_context(settings._replace(key_password="wrong"))
    assert server_context(settings._replace(key_password="secret"))


@pytest.mark.skipif(not hasattr(os, "memfd_create"), reason="this Python has no files in memory")
def test_keys_are_never_written_to_a_temporary_directory(
    files: Certificates, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(tempfile, "tempdir", "/missing")
    assert server_context(TlsSettings(keystore_location=str(files.server)))
    assert server_context(TlsSettings(keystore_location=str(pkcs12(files)), keystore_password="secret"))


def test_renewed_certificates_are_used_for_new_connections(files: Certificates, tmp_path: Path) -> None:
    used = tmp_path / "used.pem"
    used.write_bytes(files.server.read_bytes())
    current = CurrentContext(server_context, lambda: TlsSettings(keystore_location=str(used)))
    first = current()
    assert current() is first
    used.write_bytes(files.client.read_bytes() + b"\n")
    assert current() is not first


def test_a_corrupt_replacement_certificate_is_not_used(
    files: Certificates, tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    used = tmp_path / "used.pem"
    used.write_bytes(files.server.read_bytes())
    current = CurrentContext(server_context, lambda: TlsSettings(keystore_location=str(used)))
    first = current()
    used.write_text("damaged")
    assert current() is first
    assert "Ignoring the changed certificates" in caplog.text
