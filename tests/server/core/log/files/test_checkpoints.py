"""Checkpoint and metadata files use exactly the same format as Kafka's."""

import pytest

from ottla.protocol.ids import TopicPartition
from ottla.protocol.uuid import Uuid
from ottla.server.core.log.files.checkpoint_file import CheckpointDamaged
from ottla.server.core.log.files.checkpoints import (
    PARTITION_METADATA,
    delete_clean_shutdown,
    encode_offsets,
    partition_metadata,
    read_offsets,
    read_partition_metadata,
    write_clean_shutdown,
)
from ottla.server.core.log.files.directory_names import (
    DirectoryName,
    marked_directory_name,
    parse_directory_name,
)
from tests.server.core.log.memory_disk import MemoryDisk

PATH = "/data/recovery-point-offset-checkpoint"
ID = Uuid(bytes(range(16)))


def test_a_checkpoint_stores_one_topic_partition_and_offset_per_line() -> None:
    disk = MemoryDisk()
    disk.replace(PATH, encode_offsets({TopicPartition("b", 10): 7, TopicPartition("a", 0): 5}))
    assert disk.read_all(PATH) == b"0\n2\nb 10 7\na 0 5\n"
    assert read_offsets(disk, PATH) == {("a", 0): 5, ("b", 10): 7}


def test_a_missing_checkpoint_file_yields_no_offsets() -> None:
    assert read_offsets(MemoryDisk(), PATH) == {}


@pytest.mark.parametrize("text", [b"1\n0\n", b"0\n2\na 0 5\n", b"0\n1\na 0\n", b"0\n1\na x 5\n"])
def test_a_corrupt_file_is_reported(text: bytes) -> None:
    disk = MemoryDisk()
    disk.replace(PATH, text)
    with pytest.raises(CheckpointDamaged, match="Malformed line in checkpoint file"):
        read_offsets(disk, PATH)


def test_the_clean_shutdown_marker_is_deleted_after_reading() -> None:
    disk = MemoryDisk()
    write_clean_shutdown(disk, "/data", 42)
    assert disk.read_all("/data/.kafka_cleanshutdown") == b'{"version":0,"brokerEpoch":42}'
    assert delete_clean_shutdown(disk, "/data") == (True, 42)
    assert delete_clean_shutdown(disk, "/data") == (False, None)
    assert disk.synced_dirs == ["/data"]


@pytest.mark.parametrize("text", [b"", b"{}", b"[]", b'{"version":0,"brokerEpoch":null}'])
def test_a_marker_from_an_older_version_has_no_broker_epoch(text: bytes) -> None:
    disk = MemoryDisk()
    disk.replace("/data/.kafka_cleanshutdown", text)
    assert delete_clean_shutdown(disk, "/data") == (True, None)


def test_the_topic_id_is_stored_in_the_log_directory() -> None:
    disk = MemoryDisk()
    assert read_partition_metadata(disk, "/data/a-0") is None
    disk.replace(f"/data/a-0/{PARTITION_METADATA}", partition_metadata(ID))
    assert disk.read_all("/data/a-0/partition.metadata") == b"version: 0\ntopic_id: AAECAwQFBgcICQoLDA0ODw"
    assert read_partition_metadata(disk, "/data/a-0") == ID


@pytest.mark.parametrize(
    "text",
    [
        b"version: 0\n",
        b"version: x\ntopic_id: AAECAwQFBgcICQoLDA0ODw",
        b"version: 0\ntopic_id: AAAAAAAAAAAAAAAAAAAAAA",
    ],
)
def test_a_corrupt_topic_id_is_reported(text: bytes) -> None:
    disk = MemoryDisk()
    disk.replace("/data/a-0/partition.metadata", text)
    with pytest.raises(CheckpointDamaged):
        read_partition_metadata(disk, "/data/a-0")


@pytest.mark.parametrize(
    ("name", "parsed"),
    [
        ("a-0", DirectoryName(TopicPartition("a", 0), "")),
        ("my-topic.x-12", DirectoryName(TopicPartition("my-topic.x", 12), "")),
        ("a-0.0123456789abcdef-delete", DirectoryName(TopicPartition("a", 0), "-delete")),
        ("a.b-1.ff-stray", DirectoryName(TopicPartition("a.b", 1), "-stray")),
        ("a-7.ff-future", DirectoryName(TopicPartition("a", 7), "-future")),
        ("a-delete", None),
        ("a", None),
        ("-0", None),
        ("a-", None),
        ("a-x", None),
        ("a-99999999999", None),
    ],
)
def test_directory_names_contain_the_partition(name: str, parsed: DirectoryName | None) -> None:
    assert parse_directory_name(name) == parsed


def test_a_long_directory_name_is_truncated() -> None:
    name = marked_directory_name(TopicPartition("t" * 249, 3), "f" * 32, "-delete")
    assert len(name) == 255
    found = parse_directory_name(name)
    assert found is not None
    assert found.suffix == "-delete"


@pytest.mark.parametrize("content", [b"", bytes(43)])
def test_an_empty_or_zero_filled_topic_id_file_is_treated_as_missing(content: bytes) -> None:
    disk = MemoryDisk()
    disk.replace("/data/t-0/partition.metadata", content)
    assert read_partition_metadata(disk, "/data/t-0") is None
