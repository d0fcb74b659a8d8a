"""Tests for reading versions 0 and 1 of meta.properties, and writing version 1."""

import pytest

from ottla.protocol.uuid import parse_uuid
from ottla.server.node.storage.meta_properties import (
    InvalidMetaProperties,
    MetaProperties,
    parse_meta_properties,
)

DIRECTORY = parse_uuid("TLUzW20ZRU-mDmmFf7WQmg")


def test_a_file_written_by_kafka_can_be_parsed() -> None:
    content = (
        b"#\n#Wed Nov 25 02:52:25 UTC 2026\nnode.id=1\ndirectory.id=TLUzW20ZRU-mDmmFf7WQmg\n"
        b"version=1\ncluster.id=c\n"
    )
    assert parse_meta_properties(content) == MetaProperties(1, "c", 1, DIRECTORY)


@pytest.mark.parametrize("stored", [rb"a\u00F1o", b"a\xf1o"])
def test_a_stored_cluster_id_is_read_as_latin_1_like_in_kafka(stored: bytes) -> None:
    assert parse_meta_properties(b"#s\xe1b\ncluster.id=" + stored).cluster_id == "año"


def test_version_0_uses_broker_id_and_has_no_required_keys() -> None:
    assert parse_meta_properties(b"broker.id=7") == MetaProperties(0, None, 7, None)
    assert parse_meta_properties(b"version=0") == MetaProperties(0)


def test_meta_properties_survive_a_round_trip() -> None:
    meta = MetaProperties(1, "cluster", 3, DIRECTORY)
    assert parse_meta_properties(meta.file_content(0)) == meta


@pytest.mark.parametrize(
    ("content", "text"),
    [
        (b"version=x", "Invalid meta.properties version string 'x'"),
        (b"version=2", "Unknown meta.properties version number 2"),
        (b"version=1\ncluster.id=c", "Failed to find node.id"),
        (b"version=1\nnode.id=1", "cluster.id was not found."),
        (b"version=1\nnode.id=one\ncluster.id=c", "Unable to read node.id as a base-10 number."),
        (b"version=1\nnode.id=1\ncluster.id=c\ndirectory.id=x", "Unable to read directory.id as a Uuid: "),
    ],
)
def test_an_incomplete_file_is_rejected(content: bytes, text: str) -> None:
    with pytest.raises(InvalidMetaProperties) as refused:
        parse_meta_properties(content)
    assert str(refused.value).startswith(text)
