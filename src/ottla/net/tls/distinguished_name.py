"""The subject of a certificate as text, in the form of RFC 2253, as Java writes it.

Kafka's ACLs contain such names, so each character matters.
"""

import re

from ottla.net.tls.der import Element, elements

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
_TEXT_TAGS = (12, 19, 20, 22, 27, 30)
"""UTF8String, PrintableString, T61String, IA5String, GeneralString and BMPString. Java reads all as UTF-8."""
_VERSION_TAG = 0xA0
_SPECIAL = re.compile(r'[,=+<>#;"\\]|\A[ \r]+|[ \r]+\Z')
_SURROGATE = re.compile(rb"\xed[\xa0-\xbf][\x80-\xbf]?")
"""Invalid UTF-8 that Java replaces with one character, and Python with one for each byte."""


def subject_of(certificate: bytes) -> str:
    """Return the subject of a certificate in DER format, such as `CN=ana,O=Clinic`. Raises ValueError."""
    _, subject = _issuer_and_subject(certificate)
    return _name(subject)


def issuer_of(certificate: bytes) -> str:
    """Return the subject of the authority that signed a certificate in DER format. Raises ValueError."""
    issuer, _ = _issuer_and_subject(certificate)
    return _name(issuer)


def _issuer_and_subject(certificate: bytes) -> tuple[Element, Element]:
    whole, *_ = elements(certificate)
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
    if identifier not in _NAMES or value.tag not in _TEXT_TAGS:
        return f"{_NAMES.get(identifier, identifier)}=#{value.encoded.hex()}"
    text = _SURROGATE.sub(b"\xff", value.content).decode(errors="replace")
    text = _SPECIAL.sub(lambda found: "".join("\\" + char for char in found[0]), text)
    return f"{_NAMES[identifier]}={text}".replace("\0", "\\00")
