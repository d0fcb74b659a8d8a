"""Parses DER, the encoding used by certificates and key stores (ITU-T X.690).

Unlike `cryptography`, `pyasn1` and `asn1`, this parser doesn't validate the values' contents. Java and
OpenSSL accept certificates with malformed values, so nodes have to accept them too. `asn1crypto` has such a
parser, but hasn't had a release since 2022.
"""

from typing import NamedTuple


class Element(NamedTuple):
    """One DER-encoded value."""

    tag: int
    content: bytes
    encoded: bytes
    """The complete encoding: tag, length and content."""

    def parts(self) -> "list[Element]":
        """Return the values in a sequence or set. Raises ValueError."""
        return parse_elements(self.content)

    def number(self) -> int:
        """Decode the content as a non-negative integer."""
        return int.from_bytes(self.content, "big")

    def identifier(self) -> str:
        """Decode the content as an object identifier, such as `2.5.4.3`."""
        numbers = list[int]()
        number = 0
        for byte in self.content:
            number = number << 7 | byte & 0x7F
            if byte < 0x80:
                numbers.append(number)
                number = 0

        joined, *others = numbers  # the first two numbers are packed together
        first = min(joined // 40, 2)
        return ".".join(map(str, [first, joined - 40 * first, *others]))


def parse_elements(data: bytes) -> list[Element]:
    """Parse the consecutive values in `data`. Raises ValueError."""
    values = list[Element]()
    offset = 0
    while offset < len(data):
        length = int.from_bytes(data[offset + 1 : offset + 2], "big")
        start = offset + 2
        if length == 0x80:
            raise ValueError("A value has no length, which DER requires")
        if length > 0x80:
            start += length & 0x7F
            length = int.from_bytes(data[offset + 2 : start], "big")

        end = start + length
        if end > len(data):
            raise ValueError("A value is incomplete")
        values.append(Element(data[offset], data[start:end], data[offset:end]))
        offset = end
    return values
