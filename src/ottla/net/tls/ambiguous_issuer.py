"""Helps OpenSSL verify nodes when several certificates have the same subject as the issuer.

Java tries every trusted certificate with that subject. OpenSSL only tries the first, and treats any
certificate whose subject equals its issuer as self-signed. Many scripts that set up test clusters create such
certificates.
"""

import re
import ssl
from contextlib import suppress

from ottla.net.tls.distinguished_name import issuer_of, subject_of

_CERTIFICATE = re.compile(r"-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----")


def with_own_issuer_first(authorities: str, key_pair: bytes) -> str:
    """Return the trusted certificates, with `key_pair`'s issuer first. Raises ValueError.

    If the leaf certificate has the same subject as its issuer, the leaf is trusted directly too. All
    arguments and the result are in PEM format.
    """
    chain = _certificates(key_pair.decode(errors="replace"))
    if not chain:
        return authorities

    own = chain[0]
    name = issuer_of(chain[0])
    candidates = [authority for authority in _certificates(authorities) if subject_of(authority) == name]
    looks_self_signed = subject_of(own) == name
    if len(candidates) > 1 or looks_self_signed:
        for issuer in candidates:
            if _has_signed(issuer, own):
                first = [issuer, own] if looks_self_signed else [issuer]
                return "".join(map(ssl.DER_cert_to_PEM_cert, first)) + authorities
    return authorities


def _certificates(pem: str) -> list[bytes]:
    return [ssl.PEM_cert_to_DER_cert(block) for block in _CERTIFICATE.findall(pem)]


def _has_signed(issuer: bytes, certificate: bytes) -> bool:
    from cryptography.exceptions import InvalidSignature, UnsupportedAlgorithm
    from cryptography.x509 import load_der_x509_certificate as load

    # If `cryptography` can't handle a certificate or its key type, leave the decision to OpenSSL.
    with suppress(InvalidSignature, UnsupportedAlgorithm, ValueError, TypeError):
        load(certificate).verify_directly_issued_by(load(issuer))
        return True
    return False
