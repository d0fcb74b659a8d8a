"""Topics and groups that the requests refer to."""

from typing import Any, NamedTuple

from ottla.protocol.topics import GROUP_METADATA_TOPIC, SHARE_GROUP_STATE_TOPIC, TRANSACTION_STATE_TOPIC
from ottla.protocol.uuid import format_uuid
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages.find_coordinator_request import FindCoordinatorRequest
from ottla.protocol.wire.messages.join_group_request import JoinGroupRequest, JoinGroupRequestProtocol
from ottla.protocol.wire.messages.offset_commit_request import (
    OffsetCommitRequest,
    OffsetCommitRequestPartition,
    OffsetCommitRequestTopic,
)
from ottla.protocol.wire.messages.sync_group_request import SyncGroupRequest, SyncGroupRequestAssignment
from tests.support.waiting import wait_until
from tests.system.differential.batches import batch
from tests.system.differential.recorder import Recorder
from tests.system.differential.sections.requests import append

TOPIC = "every"
_TRANSACTION, _SHARE = 1, 2
HOURS_MS = 1_800_000


class Examples(NamedTuple):
    """Three requests for an API with all fields. Fields that a version lacks are removed later."""

    good: Message
    borderline: Message
    wrong: Message


class Resources:
    """A topic with two partitions and three records, and functions that create groups."""

    def __init__(self, recorder: Recorder) -> None:
        self.recorder = recorder
        self.controller = recorder.with_controller()
        self.listener, self.version = "", 0
        recorder.create(TOPIC, 2)
        append(recorder, TOPIC, batch("a", "b"), batch("c"))
        recorder.send("find_coordinator", 4, FindCoordinatorRequest(coordinator_keys=["g"]))
        recorder.wait_for_topic(GROUP_METADATA_TOPIC, 3)
        transactional = FindCoordinatorRequest(coordinator_keys=["t"], key_type=_TRANSACTION)
        recorder.send("find_coordinator", 4, transactional)
        recorder.wait_for_topic(TRANSACTION_STATE_TOPIC, 3)
        sharing = FindCoordinatorRequest(
            coordinator_keys=[f"g:{format_uuid(self.topic_id)}:0"], key_type=_SHARE
        )
        recorder.send("find_coordinator", 6, sharing)
        recorder.wait_for_topic(SHARE_GROUP_STATE_TOPIC, 3)

    @property
    def topic_id(self) -> bytes:
        return self.recorder.topic_ids[TOPIC]

    def unique_name(self, name: str) -> str:
        """Return a name that is unique for this version and listener."""
        return f"{name}.{self.listener}.v{self.version}"

    def member_of(self, group: str) -> str:
        """Create a group with one member in generation 1 that has an assignment. Returns the member id."""
        joined = self.send_until_accepted("join_group", 3, join(group))
        own = SyncGroupRequestAssignment(member_id=joined.member_id, assignment=b"all")
        sync = SyncGroupRequest(
            group_id=group, generation_id=1, member_id=joined.member_id, assignments=[own]
        )
        self.send_until_accepted("sync_group", 3, sync)
        return str(joined.member_id)

    def commit(self, group: str) -> None:
        self.send_until_accepted("offset_commit", 8, commit(group, TOPIC))

    def send_until_accepted(self, api: str, version: int, request: Message) -> Any:
        """Repeat the request until the coordinator has loaded, and return the response."""
        found: list[Any] = []

        def is_answered() -> bool:
            found.append(self.recorder.send(api, version, request))
            return not getattr(found[-1], "error_code", 0)

        wait_until(is_answered)
        return found[-1]


def join(group: str, member_id: str = "", instance: str | None = None) -> JoinGroupRequest:
    return JoinGroupRequest(
        group_id=group,
        session_timeout_ms=HOURS_MS,
        rebalance_timeout_ms=HOURS_MS,
        member_id=member_id,
        group_instance_id=instance,
        protocol_type="consumer",
        protocols=[JoinGroupRequestProtocol(name="range", metadata=b"\0\0\0\0\0\0\0\0\0\0")],
    )


def commit(group: str, topic: str, topic_id: bytes = bytes(16), index: int = 0) -> OffsetCommitRequest:
    partition = OffsetCommitRequestPartition(
        partition_index=index, committed_offset=2, committed_metadata="m"
    )
    named = OffsetCommitRequestTopic(name=topic, topic_id=topic_id, partitions=[partition])
    return OffsetCommitRequest(group_id=group, topics=[named])
