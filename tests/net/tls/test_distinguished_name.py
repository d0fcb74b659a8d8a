"""Tests for certificate subjects. The expected strings come from Java's `X500Principal.getName`."""

from datetime import UTC, datetime, timedelta

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding
from cryptography.x509.oid import NameOID, ObjectIdentifier

from ottla.net.tls.distinguished_name import subject_of

Parts = list[list[tuple[ObjectIdentifier, str]]]
KEY = ec.generate_private_key(ec.SECP256R1())


def certificate(parts: Parts) -> bytes:
    """Return a certificate whose subject has these parts."""
    name = x509.Name(
        [x509.RelativeDistinguishedName([x509.NameAttribute(*each) for each in part]) for part in parts]
    )
    start = datetime(2026, 1, 1, tzinfo=UTC)
    built = x509.CertificateBuilder(name, name, KEY.public_key(), 1, start, start + timedelta(days=1))
    return built.sign(KEY, hashes.SHA256()).public_bytes(Encoding.DER)


@pytest.mark.parametrize(
    ("parts", "subject"),
    [
        (
            [
                [(NameOID.COUNTRY_NAME, "ES")],
                [(NameOID.LOCALITY_NAME, "Alcalá")],
                [(NameOID.ORGANIZATION_NAME, "Hospital, S.A.")],
                [(NameOID.ORGANIZATIONAL_UNIT_NAME, "a+b=c")],
                [(NameOID.COMMON_NAME, "ana")],
            ],
            r"CN=ana,OU=a\+b\=c,O=Hospital\, S.A.,L=Alcalá,C=ES",
        ),
        ([[(NameOID.USER_ID, "7"), (NameOID.COMMON_NAME, "ana")]], "CN=ana+UID=7"),
        ([[(NameOID.COMMON_NAME, ' #ana ;"x"\\ ')]], r"CN=\ \#ana \;\"x\"\\\ "),
        (
            [
                [(NameOID.EMAIL_ADDRESS, "a@b.c")],
                [(NameOID.GIVEN_NAME, "Añá")],
                [(NameOID.COMMON_NAME, "日本")],
            ],
            "CN=日本,2.5.4.42=#0c0541c3b1c3a1,1.2.840.113549.1.9.1=#16056140622e63",
        ),
    ],
)
def test_subjects_are_formatted_according_to_rfc_2253(parts: Parts, subject: str) -> None:
    assert subject_of(certificate(parts)) == subject
