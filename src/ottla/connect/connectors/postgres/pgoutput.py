"""Parses `pgoutput` messages (version 1) and `COPY` rows. Both carry values in text format."""

import re
from struct import Struct, unpack_from
from typing import Any, Final, NamedTuple

import msgspec

UNCHANGED: Final = object()
"""Stands for a large value that an update has not changed, which PostgreSQL does not send."""
Row = list[Any]
"""Each value is a string, None or `UNCHANGED`."""
_EPOCH_US: Final = 946_684_800_000_000
_LENGTH: Final = Struct(">I").unpack_from
_ESCAPE: Final = re.compile(r"\\(.)")
_ESCAPED: Final = {"b": "\b", "f": "\f", "n": "\n", "r": "\r", "t": "\t", "v": "\v"}


class Begin(NamedTuple):
    """The start of a transaction that is committed already."""

    commit_lsn: int
    committed_us: int
    xid: int


class Commit(NamedTuple):
    """The end of a transaction."""

    end_lsn: int


class Origin(NamedTuple):
    """The server from which the current transaction was replicated."""

    lsn: int
    name: str


class RelationColumn(NamedTuple):
    """A column as it was at the time of a change."""

    name: str
    type_oid: int
    modifier: int
    is_identity: bool


class Relation(NamedTuple):
    """Describes the columns of a table. Applies to the changes that follow in the stream."""

    oid: int
    schema: str
    name: str
    identity: str
    """The replica identity: `d`efault, `n`othing, `f`ull or `i`ndex."""
    columns: list[RelationColumn]


class TableChange(msgspec.Struct, frozen=True):
    """A change of one table. It is created several times as fast as a NamedTuple."""

    op: str
    """The operation, with the letters that events use: `c`reate, `u`pdate, `d`elete or `t`runcate."""
    oid: int
    old: Row | None
    new: Row | None


class Keepalive(NamedTuple):
    """The server's notice that it has sent every transaction that committed before `sent_lsn`."""

    sent_lsn: int


Message = Begin | Commit | Origin | Relation | TableChange


def parse(data: bytes, at: int = 0) -> list[Message]:
    """Parse the message at index `at`. Truncate yields one change per table, and Type yields nothing."""
    kind = chr(data[at])
    at = at + 1
    match kind:
        case "I" | "U" | "D":
            return [_change(kind, data, at)]
        case "B":
            commit_lsn, committed_us, xid = unpack_from(">QqI", data, at)
            return [Begin(commit_lsn, committed_us + _EPOCH_US, xid)]
        case "C":
            return [Commit(*unpack_from(">9xQ", data, at))]
        case "R":
            return [_relation(data, at)]
        case "O":
            return [Origin(unpack_from(">Q", data, at)[0], _name(data, at + 8)[0])]
        case "T":
            oids = unpack_from(f">{_LENGTH(data, at)[0]}I", data, at + 5)
            return [TableChange("t", oid, None, None) for oid in oids]
    return []


def parse_copy_row(line: bytes) -> Row:
    text = line[:-1].decode("utf-8", "surrogateescape")
    if "\\" not in text:
        return text.split("\t")
    return [None if value == r"\N" else _ESCAPE.sub(_unescape, value) for value in text.split("\t")]


def printable(text: Any) -> Any:
    """Return a value with an escape for each byte that is not UTF-8. Only SQL_ASCII allows such bytes."""
    if not isinstance(text, str) or text.isascii():
        return text
    return text.encode(errors="surrogateescape").decode(errors="backslashreplace")


def parse_lsn(text: str) -> int:
    high, low = text.split("/")
    return int(high, 16) << 32 | int(low, 16)


def lsn_text(lsn: int) -> str:
    return f"{lsn >> 32:X}/{lsn & 0xFFFF_FFFF:X}"


def _unescape(found: re.Match[str]) -> str:
    return _ESCAPED.get(found[1], found[1])


def _change(kind: str, data: bytes, at: int) -> TableChange:
    (oid,) = _LENGTH(data, at)
    at = at + 4
    old = None
    if data[at] in b"KO":
        old, at = _row(data, at + 1)
    if kind == "D":
        return TableChange("d", oid, old, None)
    return TableChange("c" if kind == "I" else "u", oid, old, _row(data, at + 1)[0])


def _row(data: bytes, at: int) -> tuple[Row, int]:
    row: Row = []
    count = data[at] << 8 | data[at + 1]
    at = at + 2
    for _ in range(count):
        kind = data[at]
        if kind == 116:  # t
            start = at + 5
            at = start + _LENGTH(data, at + 1)[0]
            row.append(data[start:at].decode("utf-8", "surrogateescape"))
        else:
            row.append(None if kind == 110 else UNCHANGED)  # n or u
            at += 1
    return row, at


def _relation(data: bytes, at: int) -> Relation:
    (oid,) = _LENGTH(data, at)
    schema, at = _name(data, at + 4)
    table, at = _name(data, at)
    identity, count = unpack_from(">cH", data, at)
    columns = []
    at = at + 3
    for _ in range(count):
        is_identity = bool(data[at] & 1)
        name, at = _name(data, at + 1)
        type_oid, modifier = unpack_from(">Ii", data, at)
        columns.append(RelationColumn(name, type_oid, modifier, is_identity))
        at += 8
    return Relation(oid, schema, table, identity.decode(), columns)


def _name(data: bytes, at: int) -> tuple[str, int]:
    end = data.index(0, at)
    return data[at:end].decode(), end + 1
