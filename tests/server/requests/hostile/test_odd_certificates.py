"""Whatever a client's certificate contains, the node goes on serving others."""

import datetime
import socket
import ssl
import time
from contextlib import closing, suppress
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, padding, rsa
from cryptography.x509.name import _ASN1Type
from cryptography.x509.oid import NameOID

from ottla.net.tls.issuing import Authority
from ottla.protocol.wire.messages.api_versions_request import ApiVersionsRequest
from tests.support.oracle.ports import free_ports
from tests.system.differential.recorder import Connection
from tests.system.e2e.ottla_node import ottla_node

_PLACEHOLDER = "XXXXXXXX"
_NAMES = [
    (string_type, name)
    for string_type in (_ASN1Type.PrintableString, _ASN1Type.T61String, _ASN1Type.IA5String)
    for name in (b"lab_feed", b"Jos\xe9 Gil", b"\0\n,=+\\<>", b"\xff" * 8)
]
_PEM = serialization.Encoding.PEM


class _Issuer:
    """An authority that also signs names which `cryptography` refuses to write."""

    def __init__(self) -> None:
        self._key = rsa.generate_private_key(65_537, 2_048)
        self._name = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, "issuer")])
        builder = self._builder(self._name, self._key.public_key())
        builder = builder.add_extension(x509.BasicConstraints(ca=True, path_length=None), critical=True)
        self.certificate = builder.sign(self._key, hashes.SHA256()).public_bytes(_PEM)

    def issue(self, string_type: _ASN1Type, name: bytes) -> bytes:
        """Return a key and its certificate. `name` has the length of the placeholder."""
        key = ec.generate_private_key(ec.SECP256R1())
        subject = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, _PLACEHOLDER, string_type)])
        usual = self._builder(subject, key.public_key()).sign(self._key, hashes.SHA256())
        content = usual.tbs_certificate_bytes.replace(_PLACEHOLDER.encode(), name)
        odd = usual.public_bytes(serialization.Encoding.DER).replace(usual.tbs_certificate_bytes, content)
        odd = odd.replace(usual.signature, self._key.sign(content, padding.PKCS1v15(), hashes.SHA256()))
        private = key.private_bytes(_PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
        return private + ssl.DER_cert_to_PEM_cert(odd).encode()

    def _builder(
        self, subject: x509.Name, key: rsa.RSAPublicKey | ec.EllipticCurvePublicKey
    ) -> x509.CertificateBuilder:
        now, day = datetime.datetime.now(datetime.UTC), datetime.timedelta(days=1)
        return x509.CertificateBuilder(
            self._name, subject, key, x509.random_serial_number(), now - day, now + day
        )


def _ask(port: int, identity: Path, frame: bytes) -> None:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    context.load_cert_chain(identity)
    with (
        suppress(ssl.SSLError, ConnectionError),
        context.wrap_socket(socket.create_connection(("127.0.0.1", port), timeout=10)) as client,
    ):
        client.sendall(frame)
        client.recv(1)


def test_odd_names_in_certificates_of_a_trusted_authority_do_not_stop_the_node(tmp_path: Path) -> None:
    issuer, now_ms = _Issuer(), int(time.time() * 1000)
    port, controller_port, tls_port = free_ports(3)
    (tmp_path / "node.pem").write_bytes(Authority.create(now_ms).issue("node", ["127.0.0.1"], now_ms))
    (tmp_path / "issuer.pem").write_bytes(issuer.certificate)
    overrides = [
        f"listeners=PLAINTEXT://127.0.0.1:{port},CONTROLLER://127.0.0.1:{controller_port},"
        f"SSL://127.0.0.1:{tls_port}",
        f"controller.quorum.bootstrap.servers=127.0.0.1:{controller_port}",
        f"ssl.keystore.location={tmp_path / 'node.pem'}",
        f"ssl.truststore.location={tmp_path / 'issuer.pem'}",
        "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SSL:SSL",
        "ssl.client.auth=required",
    ]
    with ottla_node(tmp_path, port=port, overrides=overrides), closing(Connection(port)) as bystander:
        frame = bystander.frame("api_versions", 0, ApiVersionsRequest())
        for string_type, name in _NAMES:
            (tmp_path / "client.pem").write_bytes(issuer.issue(string_type, name))
            _ask(tls_port, tmp_path / "client.pem", frame)
            bystander.send_raw(frame)
            assert not bystander.receive("api_versions", 0).error_code
