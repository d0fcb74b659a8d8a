"""Recognizes files that the folder source can't read, by their names or their first bytes."""

import codecs
import re
from collections.abc import Collection
from typing import Final

from ottla.connect.api.errors import ConnectError

START_BYTES: Final = 512
"""The number of bytes that `check_kind` needs."""

_SYSTEM_FILE: Final = re.compile(r"~\$.*|thumbs\.db|desktop\.ini|.*:zone\.identifier", re.IGNORECASE)
_TEMPORARY_EXTENSIONS: Final = (".part", ".partial", ".filepart", ".crdownload", ".tmp")
_BINARY_KINDS: Final = {
    "compressed with gzip": rb"\x1f\x8b\x08",
    "compressed with bzip2": rb"BZh\d1AY&SY",
    "compressed with xz": rb"\xfd7zXZ\0",
    "compressed with zstd": rb"\x28\xb5\x2f\xfd",
    "a zip archive or an Office document, such as xlsx": rb"PK\x03\x04",
    "a 7z or RAR archive": rb"7z\xbc\xaf|Rar!\x1a",
    "an Excel or Word document": rb"\xd0\xcf\x11\xe0|\{\\rtf1",
    "a PDF": rb"%PDF-\d",
    "an image": rb"\x89PNG|\xff\xd8\xff",
    "in Parquet or Avro": rb"PAR1\x15|Obj\x01",
}
_TEXT_KINDS: Final = {
    "XML or HTML": r"<\?xml|<!(?i:doctype)|<(?i:html)|<[A-Za-z][^<>]*>(?:[\r\n]+\s*)?<",
    "a JSON document that spans several lines": r"(?=[\[{])[^\r\n]*(?:[\[{]|\},) *[\r\n]",
    "json": r'(?:\[\s*)?\{\s*"[^"]*"\s*:',
    "hl7": r"(?:MSH|FHS|BHS)\|\^~",
}
"""Each format by its name, and other kinds by a description. The first match counts."""
_UTF_16_MARKS: Final = (codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)
_IGNORE: Final = "To ignore such files, set a pattern that doesn't match them."


def is_system_file(name: str) -> bool:
    """Return whether Windows or Office creates files of this name by itself, such as Excel's lock files."""
    return _SYSTEM_FILE.fullmatch(name) is not None


def is_temporary(name: str) -> bool:
    """Return whether programs use this name while they write a file, as WinSCP, rclone and browsers do."""
    return name.lower().endswith(_TEMPORARY_EXTENSIONS)


def check_kind(start: bytes, readable_formats: Collection[str]) -> None:
    """Raise ConnectError if a file's first bytes show that it isn't in any of `readable_formats`.

    Without this check, the file would turn into invalid records, and some of its lines into wrong ones.
    """
    for kind, signature in _BINARY_KINDS.items():
        if re.match(signature, start):
            raise ConnectError(f"The file is {kind}, which is not supported. {_IGNORE}")
    if "lines" in readable_formats:
        return

    is_utf_16 = start.startswith(_UTF_16_MARKS)
    if is_utf_16 and "hl7" in readable_formats:
        raise ConnectError("The file is in UTF-16, which format=hl7 does not support. Save it as UTF-8.")

    text = start.decode("utf-16" if is_utf_16 else "utf-8-sig", errors="replace").lstrip()
    found = next((kind for kind, signature in _TEXT_KINDS.items() if re.match(signature, text)), None)
    if found is None or found in readable_formats:
        return
    if found in ("json", "hl7"):
        raise ConnectError(f"The file is {found.upper()}, which needs format={found}. {_IGNORE}")
    raise ConnectError(f"The file is {found}, which is not supported. {_IGNORE}")
