"""The independent codec kio reads what our codec writes, and writes the same bytes.

kio ships the Kafka 4.3 schemas, so only `test_against_kafka` compares newer versions.
"""

import io
from pkgutil import resolve_name

import pytest
from kio.schema.index import PayloadEntityType, api_key_map, schema_name_map
from kio.serial import entity_reader, entity_writer
from kio.static.constants import EntityType

from ottla.protocol.wire.catalogue import request_class, response_class
from ottla.protocol.wire.index import REQUESTS
from ottla.protocol.wire.message import Message
from tests.protocol.wire.every_message import versions, written
from tests.protocol.wire.inventing_reader import InventingReader

pytestmark = pytest.mark.integration

each_api = pytest.mark.parametrize("name", [name for name, api in REQUESTS.items() if api.key in api_key_map])


class TameReader(InventingReader):
    """Returns only numbers that kio can convert to error codes, durations and dates."""

    def number(self, code: str) -> int:
        return self._random.choice((0, 1, 2, 3, 5, 10, 100))


@each_api
def test_kio_writes_the_same_request(name: str) -> None:
    _compare(request_class(REQUESTS[name].key), EntityType.request)


@each_api
def test_kio_writes_the_same_response(name: str) -> None:
    _compare(response_class(REQUESTS[name].key), EntityType.response)


def _compare(message: type[Message], kind: PayloadEntityType) -> None:
    known = schema_name_map[api_key_map[message.KEY]]
    for version in known.keys() & versions(message):
        entity = resolve_name(known[version][kind])
        read, write = entity_reader(entity), entity_writer(entity)
        for seed in range(4):
            data = written(message.read(TameReader(f"{message.__name__} {version} {seed}"), version), version)
            parsed, size = read(data, 0)
            copy = io.BytesIO()
            write(copy, parsed)
            assert size == len(data)
            assert copy.getvalue() == data
