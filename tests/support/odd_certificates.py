"""Certificates that Java and OpenSSL accept, although `cryptography` rejects many of them."""

import ssl
from collections.abc import Sequence
from random import Random
from typing import Final

from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

UTF8, NUMERIC, PRINTABLE, T61, IA5, UNIVERSAL, BMP = 12, 18, 19, 20, 22, 28, 30
STRING_TYPES: Final = (UTF8, NUMERIC, PRINTABLE, T61, IA5, UNIVERSAL, BMP)
_COMMON_NAME: Final = "550403"
_ATTRIBUTES: Final = (
    *(f"5504{number:02x}" for number in (3, 5, 6, 7, 8, 9, 10, 11, 42)),
    "0992268993f22c640119",
    "0992268993f22c640101",
    "2a864886f70d010901",
    "883701",
)
_CHARACTERS: Final = 'aZ09_@*  \r\n\0,=+<>#;"\\éÿí¡日'


def _encode(tag: int, *parts: bytes) -> bytes:
    content = b"".join(parts)
    size = len(content).to_bytes(1 if len(content) < 256 else 2, "big")
    return bytes([tag]) + (size if len(content) < 128 else bytes([0x80 + len(size)]) + size) + content


def _sequence(*parts: bytes) -> bytes:
    return _encode(0x30, *parts)


def _identifier(digits: str) -> bytes:
    return _encode(6, bytes.fromhex(digits))


def _name(parts: Sequence[Sequence[tuple[str, int, bytes]]]) -> bytes:
    sets = [
        sorted(_sequence(_identifier(kind), _encode(tag, text)) for kind, tag, text in part) for part in parts
    ]
    return _sequence(*(_encode(0x31, *each) for each in sets))


def common_name(text: bytes, string_type: int = UTF8) -> bytes:
    """Return a subject that has only a CN."""
    return _name([[(_COMMON_NAME, string_type, text)]])


def random_name(random: Random, string_types: Sequence[int] = STRING_TYPES) -> bytes:
    """Return a subject with any attributes and characters, in these types of strings."""

    def attribute() -> tuple[str, int, bytes]:
        tag = random.choice(string_types)
        encoding = {UTF8: "utf-8", UNIVERSAL: "utf-32-be", BMP: "utf-16-be"}.get(tag, "latin-1")
        text = "".join(random.choices(_CHARACTERS, k=random.choice([0, 1, 3, 8, 70])))
        return random.choice(_ATTRIBUTES), tag, text.encode(encoding, errors="replace")

    return _name(
        [[attribute() for _ in range(random.choice([1, 1, 3]))] for _ in range(random.randint(1, 4))]
    )


class Holder:
    """A key with its certificate, which is self-signed unless it has an issuer."""

    def __init__(
        self,
        subject: bytes,
        issuer: "Holder | None" = None,
        *,
        is_authority: bool = False,
        has_null_parameter: bool = False,
    ) -> None:
        self.key, self.subject = ec.generate_private_key(ec.SECP256R1()), subject
        issuer = issuer or self
        null = _encode(5) if has_null_parameter else b""
        algorithm = _sequence(_identifier("2a8648ce3d040302"), null)
        public_key = self.key.public_key().public_bytes(
            serialization.Encoding.DER, serialization.PublicFormat.SubjectPublicKeyInfo
        )
        may_sign = _encode(1, b"\xff") if is_authority else b""
        signed = _sequence(
            _encode(0xA0, _encode(2, b"\x02")),
            _encode(2, b"\x01" + public_key[-8:]),
            algorithm,
            issuer.subject,
            _sequence(_encode(23, b"200101000000Z"), _encode(24, b"22000101000000Z")),
            subject,
            public_key,
            _encode(0xA3, _sequence(_sequence(_identifier("551d13"), _encode(4, _sequence(may_sign))))),
        )
        signature = issuer.key.sign(signed, ec.ECDSA(hashes.SHA256()))
        self.der = _sequence(signed, algorithm, _encode(3, b"\0" + signature))
        self.certificate = ssl.DER_cert_to_PEM_cert(self.der)
        self.key_pem = self.key.private_bytes(
            serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
        ).decode()
