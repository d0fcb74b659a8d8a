"""Maps the character sets named in MSH-18 (HL7 table 0211) to Python encodings."""

import codecs
import re
from functools import lru_cache
from typing import Final

from ottla.schemas.hl7.errors import Hl7Error

_WIDE: Final = {
    "BIG5": "big5",
    "GB18030": "gb18030",
    "GB180302000": "gb18030",
    "ISOIR159": "iso2022_jp_1",  # a superset of the next one, so it must come first
    "ISOIR87": "iso2022_jp",
    "JAS2020": "iso2022_jp",
    "JISX0202": "iso2022_jp",
}
"""Multi-byte character sets, in which the second byte of a character can look like a delimiter."""
_CODECS: Final = {
    **{f"{iso}8859{part}": f"iso8859-{part}" for part in (*range(1, 10), 13, 15) for iso in ("", "ISO")},
    **{f"{name}{page}": f"cp{page}" for page in range(1250, 1259) for name in ("CP", "WINDOWS")},
    **dict.fromkeys(("UNICODEUTF8", "UTF8", "UNICODE", "ISOIR192"), "utf-8"),
    **_WIDE,
    "ANSI": "cp1252",
    "LATIN1": "iso8859-1",
    "ISOIR100": "iso8859-1",
    "ISOIR14": "iso2022_jp",
    "KSX1001": "euc_kr",
}
_NAMES: Final = {"utf-8": "UNICODE UTF-8", "big5": "BIG-5", "gb18030": "GB 18030-2000"}
_ASCII: Final = ("", "ASCII", "USASCII", "ISOIR6")
_PUNCTUATION: Final = re.compile("[ /_-]")
_REPETITIONS: Final = re.compile(r"[\w /-]+", re.ASCII)


def declared_encoding(header: str) -> str | None:
    """Return the Python encoding that an MSH segment declares, or None for ASCII.

    The segment may have been decoded as Latin-1. An unknown name yields `ascii`, so that we never guess at
    the meaning of other bytes.
    """
    fields = header.split(header[3], 40)[17:]
    return _encoding_in(*fields) if any(fields) else None


@lru_cache(16)
def _encoding_in(*fields: str) -> str | None:
    """Return the encoding for the fields from MSH-18 on, which rarely differ between a sender's messages."""
    names = [[_PUNCTUATION.sub("", name).upper() for name in _REPETITIONS.findall(field)] for field in fields]
    if wide := [name for name in _WIDE if any(name in field for field in names)]:
        return _WIDE[wide[0]]
    name = next((name for name in names[0] if name not in _ASCII), None)
    return name and _CODECS.get(name, "ascii")


def charset_name(encoding: str) -> str | None:
    """Return the MSH-18 value for a Python encoding, or None if there isn't one."""
    name = _NAMES.get(encoding) or encoding.replace("iso8859-", "8859/").upper()
    return name if _PUNCTUATION.sub("", name) in _CODECS else None


def decode(data: bytes, declared: str | None, default: str) -> tuple[str, str]:
    """Decode a message, returning its text and an encoding that reproduces its bytes. Raises Hl7Error."""
    encoding = declared or default
    try:
        text = data.decode(encoding)
        if encoding == "utf-8" or text.encode(encoding) == data:
            return text, encoding
    except UnicodeError:
        if declared is None and default == "utf-8":
            return data.decode("iso8859-1"), "iso8859-1"
    raise Hl7Error(f"The message is not {encoding}. Correct MSH-18, or set encoding and encoding.override.")


def check_encoding(name: str) -> None:
    """Raise ValueError unless HL7 can be written in this encoding."""
    try:
        is_like_ascii = "MSH|^&.\r\x0b".encode(name) == b"MSH|^&.\r\x0b"
        if is_like_ascii and not re.search("escape|idna|utf-7", codecs.lookup(name).name):
            return
    except (LookupError, ValueError):
        pass
    raise ValueError("Use an encoding such as utf-8, iso8859-15 or cp1252")
