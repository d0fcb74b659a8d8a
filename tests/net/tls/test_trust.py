"""A trust store admits the same clients as it does in Java."""

import os
import ssl
import subprocess
from pathlib import Path

import pytest
from cryptography import x509
from cryptography.hazmat.primitives.serialization import BestAvailableEncryption, PrivateFormat, pkcs12

from ottla.config.properties_file import parse_properties
from ottla.net.tls.contexts import server_context
from ottla.net.tls.self_test import check_nodes_can_connect
from ottla.net.tls.settings import TlsError, TlsSettings
from tests.net.tls.test_contexts import connect
from tests.support.odd_certificates import Holder, common_name
from tests.support.oracle.apache_kafka import java
from tests.support.paths import ROOT

AUTHORITY = Holder(common_name(b"authority"), is_authority=True)
NODE, ANA, EVE = (Holder(common_name(name), AUTHORITY) for name in (b"node", b"ana", b"eve"))
AES = BestAvailableEncryption(b"secret")


def keys_of(holder: Holder) -> TlsSettings:
    return TlsSettings(keystore_key=holder.key_pem, keystore_certificate_chain=holder.certificate)


def trusting(*holders: Holder) -> TlsSettings:
    return keys_of(NODE)._replace(truststore_certificates="".join(each.certificate for each in holders))


def trusting_file(path: Path, password: str | None = "secret") -> TlsSettings:
    return keys_of(NODE)._replace(truststore_location=str(path), truststore_password=password)


def admits(server: TlsSettings, client: Holder) -> bool:
    own = keys_of(client)._replace(
        truststore_certificates=AUTHORITY.certificate, endpoint_identification_algorithm=""
    )
    try:
        connect(server._replace(client_auth="required"), own)
    except ssl.SSLCertVerificationError:
        return False
    return True


def check_start(settings: TlsSettings) -> None:
    check_nodes_can_connect(server_context(settings._replace(client_auth="required")), settings)


def write_store(path: Path, own: Holder, *chain: Holder, encryption: object = AES) -> Path:
    first, *others = (x509.load_der_x509_certificate(each.der) for each in (own, *chain))
    named = [pkcs12.PKCS12Certificate(each, b"caroot") for each in others]
    path.write_bytes(pkcs12.serialize_key_and_certificates(b"node", own.key, first, named, encryption))  # type: ignore[arg-type]
    return path


def test_a_key_store_used_as_trust_store_admits_only_its_own_certificate(
    tmp_path: Path,
) -> None:
    server = trusting_file(write_store(tmp_path / "store", NODE, AUTHORITY))
    assert (admits(server, NODE), admits(server, EVE)) == (True, False)


def test_using_a_key_store_with_legacy_encryption_as_a_trust_store_fails_with_a_hint(tmp_path: Path) -> None:
    builder = PrivateFormat.PKCS12.encryption_builder()
    old = builder.key_cert_algorithm(pkcs12.PBES.PBESv1SHA1And3KeyTripleDESCBC).build(b"secret")
    server = trusting_file(write_store(tmp_path / "store", NODE, AUTHORITY, encryption=old))
    with pytest.raises(TlsError, match="keytool -importkeystore"):
        check_start(server)


@pytest.fixture(scope="module")
def java_stores(tmp_path_factory: pytest.TempPathFactory) -> dict[Path, list[str]]:
    """Stores that Java wrote, each with the subjects that Java trusts."""
    directory = tmp_path_factory.mktemp("stores")
    write_store(directory / "source.p12", NODE, AUTHORITY)
    command = java(str(ROOT / "tests/support/java/TrustStores.java"), flags=("-Xmx64m",))
    output = subprocess.run(command, cwd=directory, capture_output=True, text=True, check=True).stdout
    return {directory / name: subjects for name, *subjects in map(str.split, output.splitlines())}


@pytest.mark.needs("kafka")
def test_a_ca_in_a_store_is_trusted_only_if_java_trusts_it(java_stores: dict[Path, list[str]]) -> None:
    ours = {path.name: admits(trusting_file(path), EVE) for path in java_stores}
    assert ours == {path.name: "CN=authority" in subjects for path, subjects in java_stores.items()}


@pytest.mark.needs("kafka")
def test_a_jks_trust_store_needs_no_password(java_stores: dict[Path, list[str]]) -> None:
    (path,) = (path for path in java_stores if path.name == "chain-2-and-entry.JKS")
    assert admits(trusting_file(path, password=None), ANA)


def test_trusting_only_the_issuing_ca_admits_only_its_clients() -> None:
    issuing = Holder(common_name(b"issuing"), AUTHORITY, is_authority=True)
    client = Holder(common_name(b"lab"), issuing)
    assert (admits(trusting(issuing), client), admits(trusting(issuing), EVE)) == (True, False)


def test_trusting_a_single_client_certificate_admits_only_that_client() -> None:
    namesake = Holder(ANA.subject, AUTHORITY)
    assert [admits(trusting(ANA), client) for client in (ANA, EVE, namesake)] == [True, False, False]


def test_a_trusted_client_cannot_sign_certificates_for_other_users() -> None:
    assert not admits(trusting(ANA), Holder(common_name(b"admin"), ANA))


def test_several_trusted_certificates_may_share_a_subject() -> None:
    *trusted, stranger = (Holder(common_name(b"localhost")) for _ in range(4))
    assert [admits(trusting(*trusted), client) for client in (*trusted, stranger)] == [True] * 3 + [False]


def test_a_node_starts_if_its_certificate_and_ca_share_a_subject() -> None:
    own = Holder(AUTHORITY.subject, AUTHORITY)
    check_start(keys_of(own)._replace(truststore_certificates=AUTHORITY.certificate))


def test_a_node_starts_if_another_trusted_ca_shares_a_subject_with_its_own_ca() -> None:
    check_start(trusting(Holder(AUTHORITY.subject, is_authority=True), AUTHORITY))


def test_a_node_does_not_trust_a_certificate_just_because_the_issuer_name_matches() -> None:
    with pytest.raises(TlsError, match="can't connect to each other"):
        check_start(trusting(*(Holder(AUTHORITY.subject, is_authority=True) for _ in range(2))))


def test_one_self_signed_store_can_be_both_key_store_and_trust_store(tmp_path: Path) -> None:
    path = str(write_store(tmp_path / "store", Holder(common_name(b"node"))))
    check_start(TlsSettings(path, "secret", truststore_location=path, truststore_password="secret"))


@pytest.mark.parametrize("continuation", ["\\\n", " \\\n    "])
def test_pem_in_properties_may_use_backslash_line_continuations(continuation: str) -> None:
    texts = {
        "keystore_key": NODE.key_pem,
        "keystore_certificate_chain": NODE.certificate + AUTHORITY.certificate,
        "truststore_certificates": EVE.certificate + AUTHORITY.certificate,
    }
    file = "".join(f"{key}={continuation.join(text.splitlines())}\n" for key, text in texts.items())
    check_start(TlsSettings(**parse_properties(file.encode())))  # type: ignore[arg-type]


def test_a_key_store_can_be_read_if_python_lacks_in_memory_files(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.delattr(os, "memfd_create", raising=False)
    path = str(write_store(tmp_path / "store", NODE))
    check_start(TlsSettings(path, "secret", truststore_certificates=AUTHORITY.certificate))
