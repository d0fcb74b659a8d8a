"""The subject of a certificate as text, in the form of RFC 2253, as Java writes it.

Kafka's ACLs contain such names, so each character matters.
"""

import re

from cryptography import x509
from cryptography.x509.oid import NameOID

_NAMES = {
    NameOID.COMMON_NAME: "CN",
    NameOID.COUNTRY_NAME: "C",
    NameOID.LOCALITY_NAME: "L",
    NameOID.STATE_OR_PROVINCE_NAME: "ST",
    NameOID.STREET_ADDRESS: "STREET",
    NameOID.ORGANIZATION_NAME: "O",
    NameOID.ORGANIZATIONAL_UNIT_NAME: "OU",
    NameOID.DOMAIN_COMPONENT: "DC",
    NameOID.USER_ID: "UID",
}
_SPECIAL = re.compile(r'[,=+<>#;"\\]|^ +| +$')


def subject_of(certificate: bytes) -> str:
    """Return the subject of a certificate in DER format, such as `CN=ana,O=Clinic`."""
    return subject_text(x509.load_der_x509_certificate(certificate))


def subject_text(certificate: x509.Certificate) -> str:
    return ",".join("+".join(map(_text, part)) for part in reversed(certificate.subject.rdns))


def _text(attribute: "x509.NameAttribute[str | bytes]") -> str:
    name = _NAMES.get(attribute.oid)
    if name is None:
        return f"{attribute.oid.dotted_string}=#{_encoded_value(attribute).hex()}"
    value = _SPECIAL.sub(lambda found: "".join("\\" + char for char in found[0]), str(attribute.value))
    return f"{name}={value}".replace("\0", "\\00")


def _encoded_value(attribute: "x509.NameAttribute[str | bytes]") -> bytes:
    """Return the value in DER format. It follows the type, in three nested structures."""
    content = x509.Name([attribute]).public_bytes()
    for _ in range(3):
        content = content[_head_size(content) :]
    return content[_head_size(content) + content[1] :]


def _head_size(encoded: bytes) -> int:
    """Return the size of type and length at the start of a DER structure."""
    return 2 + (encoded[1] & 0x7F if encoded[1] & 0x80 else 0)
