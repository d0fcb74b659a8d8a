"""Parses `pgoutput` messages (version 1) and `COPY` rows. Both carry values in text format."""

import re
from struct import Struct, unpack_from
from typing import Any, Final, NamedTuple

import msgspec

UNCHANGED: Final = object()
"""A sentinel for a large value that an update left unchanged, which PostgreSQL doesn't send."""
Row = list[Any]
"""A row's values, each of which is a string, None or `UNCHANGED`."""
_EPOCH_US: Final = 946_684_800_000_000
_LENGTH: Final = Struct(">I").unpack_from
_ESCAPE: Final = re.compile(r"\\(.)")
_ESCAPED: Final = {"b": "\b", "f": "\f", "n": "\n", "r": "\r", "t": "\t", "v": "\v"}


class Begin(NamedTuple):
    """The start of a transaction, which has already been committed."""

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
    """A description of a table's columns, which applies to the changes that follow it in the stream."""

    oid: int
    schema: str
    name: str
    identity: str
    """The replica identity: `d`efault, `n`othing, `f`ull or `i`ndex."""
    columns: list[RelationColumn]


class TableChange(msgspec.Struct, frozen=True):
    """A change to one table.

    This is a Struct rather than a NamedTuple because it is several times faster to create.
    """

    op: str
    """The operation, using the same letters as change events: `c`reate, `u`pdate, `d`elete or `t`runcate."""
    oid: int
    old: Row | None
    new: Row | None


class Keepalive(NamedTuple):
    """The server's notice that it has sent every transaction that committed before `sent_lsn`."""

    sent_lsn: int


Message = Begin | Commit | Origin | Relation | TableChange


def parse(data: bytes, at: int = 0) -> list[Message]:
    """Parse the message that starts at index `at`.

    A Truncate message produces one change per table, and a Type message produces nothing.
    """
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


def escape_invalid_utf8(text: Any) -> Any:
    """Escape any bytes in a value that aren't valid UTF-8. Only SQL_ASCII databases allow such bytes."""
    if not isinstance(text, str) or text.isascii():
        return text
    return text.encode(errors="surrogateescape").decode(errors="backslashreplace")


def parse_lsn(text: str) -> int:
    high, low = text.split("/")
    return int(high, 16) << 32 | int(low, 16)


def format_lsn(lsn: int) -> str:
    return f"{lsn >> 32:X}/{lsn & 0xFFFF_FFFF:X}"


def _unescape(match: re.Match[str]) -> str:
    return _ESCAPED.get(match[1], match[1])


def _change(kind: str, data: bytes, position: int) -> TableChange:
    (oid,) = _LENGTH(data, position)
    position = position + 4
    old = None
    if data[position] in b"KO":
        old, position = _row(data, position + 1)

    if kind == "D":
        return TableChange("d", oid, old, None)
    return TableChange("c" if kind == "I" else "u", oid, old, _row(data, position + 1)[0])


def _row(data: bytes, position: int) -> tuple[Row, int]:
    row: Row = []
    count = data[position] << 8 | data[position + 1]
    position = position + 2

    for _ in range(count):
        kind = data[position]
        if kind == 116:  # t
            start = position + 5
            position = start + _LENGTH(data, position + 1)[0]
            row.append(data[start:position].decode("utf-8", "surrogateescape"))
        else:
            row.append(None if kind == 110 else UNCHANGED)  # n or u
            position += 1
    return row, position


def _relation(data: bytes, position: int) -> Relation:
    (oid,) = _LENGTH(data, position)
    schema, position = _name(data, position + 4)
    table, position = _name(data, position)
    identity, count = unpack_from(">cH", data, position)

    columns = []
    position = position + 3
    for _ in range(count):
        is_identity = bool(data[position] & 1)
        name, position = _name(data, position + 1)
        type_oid, modifier = unpack_from(">Ii", data, position)
        columns.append(RelationColumn(name, type_oid, modifier, is_identity))
        position += 8
    return Relation(oid, schema, table, identity.decode(), columns)


def _name(data: bytes, position: int) -> tuple[str, int]:
    end = data.index(0, position)
    return data[position:end].decode(), end + 1
