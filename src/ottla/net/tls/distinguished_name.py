"""Formats a certificate's subject as an RFC 2253 string, exactly as Java does.

Kafka's ACLs contain these names, so every character matters.
"""

import re

from ottla.net.tls.der import Element, parse_elements

_NAMES = {
    "2.5.4.3": "CN",
    "2.5.4.6": "C",
    "2.5.4.7": "L",
    "2.5.4.8": "ST",
    "2.5.4.9": "STREET",
    "2.5.4.10": "O",
    "2.5.4.11": "OU",
    "0.9.2342.19200300.100.1.25": "DC",
    "0.9.2342.19200300.100.1.1": "UID",
}
_ENCODINGS = {12: "utf-8", 19: "latin-1", 20: "latin-1", 22: "latin-1", 27: "latin-1", 30: "utf-16-be"}
"""The encoding for each string tag: UTF8String, PrintableString, T61String, IA5String, GeneralString and
BMPString."""
_VERSION_TAG = 0xA0
_SPECIAL = re.compile(r'[,=+<>#;"\\]|\A[ \r]+|[ \r]+\Z')


def subject_of(certificate: bytes) -> str:
    """Return a DER certificate's subject, such as `CN=ana,O=Clinic`. Raises ValueError."""
    _, subject = _issuer_and_subject(certificate)
    return _name(subject)


def issuer_of(certificate: bytes) -> str:
    """Return the subject of the authority that signed a DER certificate. Raises ValueError."""
    issuer, _ = _issuer_and_subject(certificate)
    return _name(issuer)


def _issuer_and_subject(certificate: bytes) -> tuple[Element, Element]:
    whole, *_ = parse_elements(certificate)
    signed, *_ = whole.parts()
    _serial, _algorithm, issuer, _validity, subject, *_ = (
        field for field in signed.parts() if field.tag != _VERSION_TAG
    )
    return issuer, subject


def _name(name: Element) -> str:
    return ",".join("+".join(map(_text, part.parts())) for part in reversed(name.parts()))


def _text(attribute: Element) -> str:
    kind, value = attribute.parts()
    identifier = kind.identifier()
    if identifier not in _NAMES or value.tag not in _ENCODINGS:
        return f"{_NAMES.get(identifier, identifier)}=#{value.encoded.hex()}"

    text = value.content.decode(_ENCODINGS[value.tag], errors="replace")
    text = _SPECIAL.sub(lambda found: "".join("\\" + char for char in found[0]), text)
    return f"{_NAMES[identifier]}={text}".replace("\0", "\\00")
