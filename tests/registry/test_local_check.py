"""The check that commands run for a schema with unregistered references agrees with the registry."""

import pytest

from ottla.client.schemas.access import configured_client
from ottla.client.schemas.local_check import find_incompatibilities
from ottla.client.schemas.schema import ResolvedSchema
from ottla.client.serdes.serde import RegistryError
from ottla.schemas.schema import SchemaDefinition

pytestmark = pytest.mark.integration


def proto(body: str) -> str:
    return f'syntax = "proto3"; message V {{ int32 id = 1; {body} }}'


def test_both_reject_a_removed_protobuf_number_unless_it_is_restored(url: str) -> None:
    client = configured_client({"schema.registry.url": url}, timeout_s=60)
    weight, dose = proto("int32 weight = 2;"), proto("int32 dose = 2;")
    for text in (weight, proto("")):
        client.register("v", SchemaDefinition(kind="PROTOBUF", text=text), False)

    assert not find_incompatibilities(client, "v", ResolvedSchema("PROTOBUF", weight), {})
    assert "NUMBER_REUSED" in find_incompatibilities(client, "v", ResolvedSchema("PROTOBUF", dose), {})[0]
    with pytest.raises(RegistryError, match="NUMBER_REUSED"):
        client.register("v", SchemaDefinition(kind="PROTOBUF", text=dose), False)
