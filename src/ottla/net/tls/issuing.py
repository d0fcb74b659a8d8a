"""Creates a certificate authority, and certificates for nodes and clients."""

import re
from collections.abc import Iterable
from datetime import UTC, datetime, timedelta
from ipaddress import ip_address
from typing import NamedTuple, Self

from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import (
    Encoding,
    NoEncryption,
    PrivateFormat,
    load_pem_private_key,
)
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

_VALID_DAYS = 3_650
_NAME_CHARACTERS_MAX = 64
_HOST_NAME = re.compile(r"[A-Za-z0-9*_][A-Za-z0-9._-]*")
_CLOCK_DIFFERENCE = timedelta(hours=1)
"""How far certificates are backdated, to allow for clock skew."""


class Authority(NamedTuple):
    """A certificate authority's key and certificate, in PEM format. `repr()` hides the key."""

    key: bytes
    certificate: bytes

    @classmethod
    def create(cls, wall_ms: int) -> Self:
        """Generate a new certificate authority."""
        key = ec.generate_private_key(ec.SECP256R1())
        name = _name("Ottla authority")
        builder = _builder(name, key, name, key, wall_ms, _VALID_DAYS)
        builder = builder.add_extension(x509.BasicConstraints(ca=True, path_length=0), critical=True)
        builder = builder.add_extension(_key_usage(signs_certificates=True), critical=True)
        return cls(_pem(key), builder.sign(key, hashes.SHA256()).public_bytes(Encoding.PEM))

    def issue(self, name: str, hosts: Iterable[str], wall_ms: int, days: int | None = None) -> bytes:
        """Issue a new private key and certificate in PEM format. Raises ValueError.

        Args:
            hosts: A node's host names and IP addresses. Leave this empty for clients, which are identified by
                `name`.
            days: How long the certificate is valid. Defaults to ten years.
        """
        if not 0 < len(name) <= _NAME_CHARACTERS_MAX:
            raise ValueError(f"The name '{name}' must be 1 to {_NAME_CHARACTERS_MAX} characters long.")

        try:
            signing_key = load_pem_private_key(self.key, None)
            authority = x509.load_pem_x509_certificate(self.certificate)
        except ValueError:
            raise ValueError("The authority's key or certificate is damaged.") from None
        assert isinstance(signing_key, ec.EllipticCurvePrivateKey), "authorities are created with such a key"

        key = ec.generate_private_key(ec.SECP256R1())
        builder = _builder(_name(name), key, authority.subject, signing_key, wall_ms, days or _VALID_DAYS)
        builder = builder.add_extension(x509.BasicConstraints(ca=False, path_length=None), critical=True)
        builder = builder.add_extension(_key_usage(signs_certificates=False), critical=True)
        usage = [ExtendedKeyUsageOID.SERVER_AUTH, ExtendedKeyUsageOID.CLIENT_AUTH]
        builder = builder.add_extension(x509.ExtendedKeyUsage(usage), critical=False)
        alternatives = [_host(host) for host in hosts]
        if alternatives:
            builder = builder.add_extension(x509.SubjectAlternativeName(alternatives), critical=False)

        return _pem(key) + builder.sign(signing_key, hashes.SHA256()).public_bytes(Encoding.PEM)

    def __repr__(self) -> str:
        return "Authority([hidden])"


def _builder(
    name: x509.Name,
    key: ec.EllipticCurvePrivateKey,
    issuer: x509.Name,
    issuer_key: ec.EllipticCurvePrivateKey,
    wall_ms: int,
    days: int,
) -> x509.CertificateBuilder:
    """Return a builder with the fields that all certificates share."""
    now = datetime.fromtimestamp(wall_ms / 1000, UTC)
    public_key = key.public_key()
    authority_id = x509.AuthorityKeyIdentifier.from_issuer_public_key(issuer_key.public_key())
    return (
        x509.CertificateBuilder()
        .subject_name(name)
        .issuer_name(issuer)
        .public_key(public_key)
        .serial_number(x509.random_serial_number())
        .not_valid_before(now - _CLOCK_DIFFERENCE)
        .not_valid_after(now + timedelta(days=days))
        .add_extension(x509.SubjectKeyIdentifier.from_public_key(public_key), critical=False)
        .add_extension(authority_id, critical=False)
    )


def _key_usage(*, signs_certificates: bool) -> x509.KeyUsage:
    return x509.KeyUsage(
        digital_signature=True,
        key_cert_sign=signs_certificates,
        crl_sign=signs_certificates,
        content_commitment=False,
        key_encipherment=False,
        data_encipherment=False,
        key_agreement=False,
        encipher_only=False,
        decipher_only=False,
    )


def _name(name: str) -> x509.Name:
    return x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, name)])


def _host(host: str) -> x509.GeneralName:
    try:
        return x509.IPAddress(ip_address(host))
    except ValueError:
        if _HOST_NAME.fullmatch(host) is None:
            raise ValueError(
                f"'{host}' is not a host name or an IP address. Specify it without a port."
            ) from None
        return x509.DNSName(host)


def _pem(key: ec.EllipticCurvePrivateKey) -> bytes:
    return key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
