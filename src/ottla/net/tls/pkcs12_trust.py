"""Finds the certificates that Java trusts in a PKCS12 file that also contains keys (RFC 7292).

Such a file also includes the authorities that signed the keys. These authorities can only be told apart from
the trusted certificates by their attributes, which `cryptography` doesn't expose.
"""

import hashlib
from collections.abc import Iterator

from cryptography.hazmat.primitives.ciphers import Cipher, algorithms, modes

from ottla.net.tls.der import Element, parse_elements

_ENCRYPTED_DATA = "1.2.840.113549.1.7.6"
_CERTIFICATE_BAG = "1.2.840.113549.1.12.10.1.3"
_KEY_ID = "1.2.840.113549.1.9.21"
_TRUSTED_BY_JAVA = "2.16.840.1.113894.746875.1.1"
_PBES2 = "1.2.840.113549.1.5.13"
_AES_KEY_BYTES = {"2.16.840.1.101.3.4.1.2": 16, "2.16.840.1.101.3.4.1.22": 24, "2.16.840.1.101.3.4.1.42": 32}
_DIGESTS = {
    "1.2.840.113549.2.7": "sha1",
    "1.2.840.113549.2.8": "sha224",
    "1.2.840.113549.2.9": "sha256",
    "1.2.840.113549.2.10": "sha384",
    "1.2.840.113549.2.11": "sha512",
}
_SEQUENCE_TAG = 0x30
_UNKNOWN_ENCRYPTION = (
    "It contains a private key and uses encryption other than AES, so its trusted certificates can't be "
    "distinguished from the others. Copy it with `keytool -importkeystore`, or use a separate trust store"
)


def trusted_certificates(data: bytes, password: str) -> Iterator[bytes]:
    """Yield the trusted entries and each key's leaf certificate, in DER format. Raises ValueError.

    The caller must already have verified the password.
    """
    _version, content, *_ = parse_elements(data)[0].parts()
    for safe in _wrapped(content).parts():
        for bag in _open_safe(safe, password).parts():
            kind, value, *attributes = bag.parts()
            names = {attribute.parts()[0].identifier() for group in attributes for attribute in group.parts()}
            if kind.identifier() == _CERTIFICATE_BAG and names & {_TRUSTED_BY_JAVA, _KEY_ID}:
                yield _wrapped(value.parts()[0]).encoded


def _wrapped(pair: Element) -> Element:
    """Unwrap the value from a (type, octet string) pair."""
    _kind, value = pair.parts()
    return parse_elements(value.parts()[0].content)[0]


def _open_safe(safe: Element, password: str) -> Element:
    kind, value = safe.parts()
    if kind.identifier() != _ENCRYPTED_DATA:
        return _wrapped(safe)
    _version, content = value.parts()[0].parts()
    _kind, encryption, encrypted = content.parts()
    return parse_elements(_decrypt(encryption, password, encrypted.content))[0]


def _decrypt(encryption: Element, password: str, data: bytes) -> bytes:
    scheme, parameters = encryption.parts()
    if scheme.identifier() != _PBES2:
        raise ValueError(_UNKNOWN_ENCRYPTION)
    padded = _aes(parameters, password).decryptor().update(data)
    return padded[: -padded[-1]]


def _aes(parameters: Element, password: str) -> "Cipher[modes.CBC]":
    """Return the cipher that is described by the PBES2 parameters (RFC 8018 §A.4)."""
    derivation, cipher = parameters.parts()
    salt, iterations, *options = derivation.parts()[1].parts()
    named = [option.parts()[0].identifier() for option in options if option.tag == _SEQUENCE_TAG]
    algorithm, vector = cipher.parts()

    digest = _DIGESTS.get(named[0]) if named else "sha1"
    size = _AES_KEY_BYTES.get(algorithm.identifier())
    if digest is None or size is None:
        raise ValueError(_UNKNOWN_ENCRYPTION)

    key = hashlib.pbkdf2_hmac(digest, password.encode(), salt.content, iterations.number(), size)
    return Cipher(algorithms.AES(key), modes.CBC(vector.content))
