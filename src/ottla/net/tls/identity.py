"""Extracts a certificate's subject, host names and expiry time."""

from typing import NamedTuple

from cryptography import x509
from cryptography.hazmat.primitives.serialization import Encoding

from ottla.net.tls.distinguished_name import issuer_of, subject_of
from ottla.net.tls.settings import TlsError
from ottla.net.tls.stores import KeyPair


class CertificateIdentity(NamedTuple):
    """A certificate's subject, alternative names and expiry time."""

    subject: str
    hosts: frozenset[str]
    valid_until_s: float


def identity_of(key_pair: KeyPair) -> CertificateIdentity:
    """Return a certificate's subject, host names and expiry time. Raises TlsError."""
    try:
        certificate, *_ = x509.load_pem_x509_certificates(key_pair.pem)
        names = certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
        hosts = frozenset(str(name.value) for name in names)
    except x509.ExtensionNotFound:
        hosts = frozenset()
    except ValueError as error:
        raise TlsError(f"The certificate can't be read: {error}") from None

    subject = subject_of(certificate.public_bytes(Encoding.DER))
    return CertificateIdentity(subject, hosts, certificate.not_valid_after_utc.timestamp())


def chain_expiries(key_pair: KeyPair, authorities: list[bytes]) -> dict[str, float]:
    """Return the expiry times of a certificate and its issuers, in epoch seconds keyed by subject.

    `authorities` are the trusted certificates in DER format. If an issuer has been renewed, its latest
    certificate is used.
    """
    own, *issuers = x509.load_pem_x509_certificates(key_pair.pem)
    names = {issuer_of(certificate.public_bytes(Encoding.DER)) for certificate in (own, *issuers)}
    issuers += [x509.load_der_x509_certificate(der) for der in authorities if subject_of(der) in names]
    issuers.sort(key=lambda issuer: issuer.not_valid_after_utc)
    return {
        subject_of(certificate.public_bytes(Encoding.DER)): certificate.not_valid_after_utc.timestamp()
        for certificate in (*issuers, own)
    }
