"""The registry's schemas, versions, deletions and compatibility levels."""

import json
from collections.abc import Iterator

from tests.support.http_calls import Answer, call
from tests.system.registry.registry_process import RegistryProcess
from tests.system.upgrade.site import Site

_JSON = {"Content-Type": "application/json"}
_PATHS = (
    "/subjects",
    "/subjects?deleted=true",
    "/subjects/beds-value/versions/1",
    "/subjects/beds-value/versions/latest",
    "/subjects/wards-value/versions/latest",
    "/config/beds-value",
)


def store_and_check(site: Site) -> Iterator[None]:
    url = _start_registry(site)
    assert call(f"{url}/config/beds-value", "PUT", {"compatibility": "FULL"}, headers=_JSON).status == 200
    ids = [
        _register(url, "beds-value", "AVRO", _bed({"name": "ward", "type": "string"})).body["id"],
        _register(url, "beds-value", "AVRO", _bed({"name": "ward", "type": "string", "default": ""})).body[
            "id"
        ],
        _register(url, "wards-value", "PROTOBUF", 'syntax = "proto3"; message Ward {}').body["id"],
        _register(url, "notes-value", "JSON", '{"type": "string"}').body["id"],
    ]
    assert call(f"{url}/subjects/notes-value", "DELETE").status == 200
    responses = [call(url + path).body for path in _PATHS]

    yield

    url = _start_registry(site)
    assert [call(url + path).body for path in _PATHS] == responses
    assert _register(url, "beds-value", "AVRO", _bed({"name": "ward", "type": "int"})).status == 409
    assert _register(url, "rooms-value", "AVRO", '"long"').body["id"] == max(ids) + 1


def _start_registry(site: Site) -> str:
    registry = RegistryProcess(site.directory, site.bootstrap).start()
    site.adopt(registry.process)
    return registry.url


def _bed(field: dict[str, str]) -> str:
    return json.dumps({"type": "record", "name": "Bed", "fields": [field]})


def _register(url: str, subject: str, schema_type: str, schema: str) -> Answer:
    body = {"schemaType": schema_type, "schema": schema}
    return call(f"{url}/subjects/{subject}/versions", "POST", body, headers=_JSON)
