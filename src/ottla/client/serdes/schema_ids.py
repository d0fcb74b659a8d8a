"""Schema ids in Confluent's wire format, where they either precede the data or go in a header.

Serdes only handle ids that precede the data, so the functions here move ids to and from headers.
"""

from collections.abc import Sequence
from struct import Struct
from typing import Final
from uuid import UUID

from ottla.client.core.consumer.record import RawRecord
from ottla.protocol.records.records import Header

KEY_HEADER: Final = "__key_schema_id"
VALUE_HEADER: Final = "__value_schema_id"
_NUMBER: Final = Struct(">bi")
_GUID_MAGIC = b"\1"
_GUID_SIZE = 17
_ID_MAX: Final = 2**24
"""If the id would be this high or higher, we assume that the data is binary, and just happens to start with a
zero byte."""


def id_prefix(id_: int | str) -> bytes:
    """Return the prefix for a schema id: magic byte 0 and a numeric id, or magic byte 1 and a GUID."""
    return _NUMBER.pack(0, id_) if isinstance(id_, int) else _GUID_MAGIC + UUID(id_).bytes


def split_id(data: bytes) -> tuple[int | str | None, int]:
    """Return the id at the start of `data` and its size in bytes, or (None, 0) if there isn't one."""
    if data[:1] == b"\0" and len(data) >= _NUMBER.size:
        return _NUMBER.unpack_from(data)[1], _NUMBER.size
    if data[:1] == _GUID_MAGIC and len(data) >= _GUID_SIZE:
        return str(UUID(bytes=data[1:_GUID_SIZE])), _GUID_SIZE
    return None, 0


def schema_id_of(data: bytes, headers: Sequence[Header], name: str) -> tuple[int | str | None, bytes]:
    """Return the schema id of a key or value in an unknown format, and the bytes that follow the id.

    As in the deserializers, the id is taken from the last header called `name`. If there is no such header,
    the id may precede the data. For Protobuf, the header also holds the message indexes.
    """
    if headers and (prefix := dict(headers).get(name)):
        id_, size = split_id(prefix)
        if id_ is not None:
            return id_, prefix[size:] + data

    id_, size = split_id(data)
    return (id_, data[size:]) if isinstance(id_, int) and 0 < id_ < _ID_MAX else (None, data)


def move_ids_from_headers(record: RawRecord, names: Sequence[str]) -> RawRecord:
    """Move the schema ids out of the named headers, and prepend them to the key and the value.

    The headers are removed so that an application can't copy them to a record with a different schema.
    """
    ids = {name: data or b"" for name, data in record.headers if name in names}
    if not ids:
        return record

    key, value = (
        None if data is None else ids.get(name, b"") + data
        for name, data in ((KEY_HEADER, record.key), (VALUE_HEADER, record.value))
    )
    return record._replace(key=key, value=value, headers=tuple(h for h in record.headers if h[0] not in ids))
