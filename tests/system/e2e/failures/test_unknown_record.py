"""Tests for records from a newer version: coordinators skip them, but a node stops at unknown cluster
metadata."""

import re
from pathlib import Path

from ottla.protocol.errors import ErrorCode
from ottla.protocol.records.batch import batches
from ottla.protocol.records.batch_builder import build_batch
from ottla.protocol.records.records import Record
from ottla.protocol.wire.messages.find_coordinator_request import FindCoordinatorRequest
from ottla.protocol.wire.messages.offset_fetch_request import OffsetFetchRequest
from tests.support.nodes.served import serving
from tests.support.nodes.start_command import started
from tests.support.waiting import wait_until

GROUP_KEY_OF_TYPE_99 = b"\x00\x63\x00\x02g"
METADATA_OF_TYPE_99 = b"\x01\x63\x00"


def error_of_start(directory: Path) -> str:
    """Start a node that halts, and return the last line of its output."""
    arguments = ["--port", "0", "--override", f"log.dirs={directory}"]
    with started(arguments, directory, until="Halting") as process:
        assert process.wait(10) == 1
    return (directory / "out").read_text().splitlines()[-1]


def test_a_coordinator_skips_a_record_of_an_unknown_type(tmp_path: Path) -> None:
    with serving(tmp_path, f"log.dirs={tmp_path}", "offsets.topic.num.partitions=1") as node:
        wait_until(lambda: node.ask(FindCoordinatorRequest(key="g"), 0).error_code, equals=ErrorCode.NONE)
    (log,) = tmp_path.glob("__consumer_offsets-0/*.log")
    unknown = Record(0, 1_700_000_000_000, GROUP_KEY_OF_TYPE_99, b"\x00\x00")
    log.write_bytes(build_batch([unknown], leader_epoch=0))
    request = OffsetFetchRequest(group_id="g", topics=None)
    with serving(tmp_path, f"log.dirs={tmp_path}") as node:
        wait_until(lambda: node.ask(request, 7).error_code, equals=ErrorCode.NONE)


def test_a_node_stops_at_a_metadata_record_of_an_unknown_type(tmp_path: Path) -> None:
    with serving(tmp_path, f"log.dirs={tmp_path}"):
        pass
    (log,) = tmp_path.glob("__cluster_metadata-0/*.log")
    stored = log.read_bytes()
    *_, (_, last) = batches(stored)
    end = last.last_offset + 1
    unknown = Record(end, 1_700_000_000_000, None, METADATA_OF_TYPE_99)
    log.write_bytes(stored + build_batch([unknown], base_offset=end, leader_epoch=last.leader_epoch))
    error = "__cluster_metadata-0 contains records that this version does not support. .* record type 99"
    assert re.search(error, error_of_start(tmp_path))
