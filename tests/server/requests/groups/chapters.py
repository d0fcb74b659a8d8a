"""Valid and invalid requests for every version of every classic group API."""

from collections.abc import Callable

from ottla.protocol.wire.messages.delete_groups_request import DeleteGroupsRequest
from ottla.protocol.wire.messages.describe_groups_request import DescribeGroupsRequest
from ottla.protocol.wire.messages.find_coordinator_request import FindCoordinatorRequest
from ottla.protocol.wire.messages.heartbeat_request import HeartbeatRequest
from ottla.protocol.wire.messages.join_group_request import JoinGroupRequestProtocol
from ottla.protocol.wire.messages.list_groups_request import ListGroupsRequest
from tests.server.requests.groups.transcript import RANGE, Connection, Transcript, subscription
from tests.support.waiting import wait_until

OTHER = [JoinGroupRequestProtocol(name="other", metadata=b"")]
CHANGED = [JoinGroupRequestProtocol(name="range", metadata=subscription("u"))]
GHOST = ("ghost", None)


def find(transcript: Transcript) -> None:
    """Key types of unsupported coordinators have their own test."""
    for version in range(4):
        request = FindCoordinatorRequest(key="g")
        transcript.request(f"find coordinator v{version}", "find_coordinator", version, request)
        if version:
            request = FindCoordinatorRequest(key="g", key_type=3)
            transcript.request(
                f"find coordinator v{version} with an unknown key type", "find_coordinator", version, request
            )
    for version in range(4, 7):
        for key_type in (0, 3) if version == 6 else (0, 2, 3):
            request = FindCoordinatorRequest(key_type=key_type, coordinator_keys=["g", "h"])
            transcript.request(
                f"find coordinator v{version} with key type {key_type}", "find_coordinator", version, request
            )


def commit(transcript: Transcript) -> None:
    for version in range(2, 11):
        group, v = f"simple{version}", f"v{version}"
        transcript.commit(f"commit {v}", version, group, {0: 10 + version, 1: 20})
        transcript.commit(f"commit {v} to an unknown partition", version, group, {0: 10 + version, 7: 20})
        transcript.commit(f"commit {v} to an unknown topic", version, group, {0: 1}, topic="zz")
        transcript.commit(
            f"commit {v} as member of an unknown group",
            version,
            "absent",
            {0: 1},
            generation=3,
            member_id="x",
        )
        transcript.commit(
            f"commit {v} as member of a simple group", version, group, {0: 1}, generation=3, member_id="x"
        )
        transcript.commit(f"commit {v} with a member id alone", version, group, {0: 1}, member_id="x")
        transcript.commit(f"commit {v} with long metadata", version, group, {0: 1}, metadata="x" * 4_097)
        transcript.commit(f"commit {v} without metadata", version, group, {1: 5}, metadata=None)
        transcript.commit(f"commit {v} of a negative offset", version, group, {1: -2}, metadata=None)
        if version <= 4:
            transcript.commit(
                f"commit {v} with a retention time", version, group, {0: 5}, retention_ms=100_000
            )
    transcript.commit("commit to the empty group id", 8, "", {0: 5})


def fetch(transcript: Transcript) -> None:
    for version in range(1, 11):
        v, groups = f"v{version}", ["simple9"]
        transcript.fetch(f"fetch {v}", version, groups, [0, 1, 2, 9])
        transcript.fetch(f"fetch {v} of an unknown topic", version, groups, [0, 1], topic="zz")
        transcript.fetch(f"fetch {v} of an unknown group", version, ["nogroup"], [0, 1])
        transcript.fetch(f"fetch {v} of the empty group id", version, [""], [0])
        if version >= 2:
            transcript.fetch(f"fetch {v} all offsets", version, groups, None)
            transcript.fetch(f"fetch {v} all offsets of an unknown group", version, ["nogroup"], None)
        if version >= 7:
            transcript.fetch(f"fetch {v} only stable offsets", version, groups, [0], stable=True)
        if version >= 8:
            transcript.fetch(f"fetch {v} of several groups", version, ["simple2", "nogroup", "simple3"], [0])
        if version >= 9:
            transcript.fetch(f"fetch {v} as a member", version, groups, [0], member_id="x", member_epoch=4)


def refusals(transcript: Transcript) -> None:
    for version in range(10):
        group, v, sync, beat = f"refuse{version}", f"v{version}", min(version, 5), min(version, 4)
        transcript.join(f"join {v} with a short session", version, group, session_ms=100)
        transcript.join(f"join {v} with a long session", version, group, session_ms=2_000_000)
        transcript.join(f"join {v} the empty group id", version, "")
        transcript.join(f"join {v} with an unknown member id", version, group, "ghost")
        transcript.join(f"join {v} without protocols", version, f"{group}x", protocols=[])
        transcript.join(f"join {v} without a protocol type", version, f"{group}x", protocol_type="")
        transcript.sync(f"sync {v} in an unknown group", sync, group, 1, "m")
        transcript.sync(f"sync {v} in the empty group id", sync, "", 1, "m")
        heartbeat(transcript, f"heartbeat {v} in an unknown group", beat, group, 1, "m")
        heartbeat(transcript, f"heartbeat {v} in the empty group id", beat, "", 1, "m")
        transcript.leave(f"leave {v} an unknown group", min(version, 5), group, ("m", None), ("n", "i"))
        transcript.leave(f"leave {v} the empty group id", min(version, 5), "", ("m", None))


def dynamic(transcript: Transcript) -> None:
    for version in range(10):
        _one_member(transcript, version, f"dyn{version}", f"v{version}")


def _wait_for_group(connection: Connection, group: str) -> None:
    """Apache Kafka gives the first member its id before it has committed the new group."""

    def exists() -> bool:
        connection.send("describe_groups", 6, DescribeGroupsRequest(groups=[group]))
        return not connection.receive().groups[0].error_code

    wait_until(exists)


def _one_member(transcript: Transcript, version: int, group: str, v: str) -> None:
    sync, beat, describe = min(version, 5), min(version, 4), min(version, 6)
    joined = transcript.join(f"join {v}", version, group)
    if version >= 4:
        _wait_for_group(transcript.connection, group)
        described(transcript, f"describe {v} with a pending member", describe, group)
        joined = transcript.join(f"join {v} again", version, group, joined.member_id)
    member = joined.member_id
    described(transcript, f"describe {v} before sync", describe, group)
    transcript.commit(f"commit {v} before sync", 9, group, {0: 3}, generation=1, member_id=member)
    transcript.sync(f"sync {v} with another generation", sync, group, 9, member)
    transcript.sync(f"sync {v} of an unknown member", sync, group, 1, "ghost")
    if sync == 5:
        transcript.sync(f"sync {v} with another protocol type", sync, group, 1, member, protocol_type="zz")
        transcript.sync(f"sync {v} with another protocol", sync, group, 1, member, protocol="zz")
        transcript.sync(f"sync {v} without a protocol", sync, group, 1, member, protocol=None)
    transcript.join(f"join {v} before sync", version, group, member)
    transcript.sync(f"sync {v}", sync, group, 1, member, {member: b"as"})
    heartbeat(transcript, f"heartbeat {v}", beat, group, 1, member)
    heartbeat(transcript, f"heartbeat {v} with another generation", beat, group, 2, member)
    heartbeat(transcript, f"heartbeat {v} of an unknown member", beat, group, 1, "ghost")
    described(transcript, f"describe {v}", describe, group, "nogroup", "", operations=version >= 3)
    transcript.commit(
        f"commit {v} as member", min(version + 2, 10), group, {0: 3}, generation=1, member_id=member
    )
    transcript.commit(f"commit {v} without membership", min(version + 2, 10), group, {0: 3})
    deleted(
        transcript, f"delete {v} a group with members", min(version, 2), group, "nogroup", "absent", group
    )
    requested = {"t": [0, 8], "u": [0], "zz": [0]}
    transcript.delete_offsets(f"delete offsets {v}", group, requested)
    transcript.join(f"join {v} with another protocol", version, group, protocols=OTHER)
    transcript.join(f"join {v} as leader again", version, group, member)
    heartbeat(transcript, f"heartbeat {v} with the old generation", beat, group, 1, member)
    transcript.leave(f"leave {v} of unknown members", min(version, 5), group, GHOST, ("", None), ("", "zz"))
    transcript.leave(f"leave {v}", min(version, 5), group, (member, None))
    described(transcript, f"describe {v} an empty group", describe, group)
    transcript.commit(f"commit {v} into an empty group", min(version + 2, 10), group, {0: 1})


def two_members(transcript: Transcript) -> None:
    a, b, group = transcript.cluster.connect("ca"), transcript.cluster.connect("cb"), "two"
    id_a = transcript.join("two members: a gets its member id", 9, group, connection=a).member_id
    transcript.join("two members: a joins", 9, group, id_a, connection=a)
    id_b = transcript.join("two members: b gets its member id", 9, group, connection=b).member_id
    transcript.join("", 9, group, id_b, connection=b)
    assert b.is_silent(), "b waits for a"
    heartbeat(transcript, "two members: a sends a heartbeat during the rebalance", 4, group, 1, id_a)
    described(transcript, "two members: describe during the rebalance", 5, group)
    listed(transcript, "two members: list by state", 4, states=["preparingREBALANCE"])
    joined = transcript.join("two members: a joins again", 9, group, id_a, connection=a)
    transcript.record("two members: b has joined", b.receive())
    leads = joined.leader == id_a
    (leader, lead_id), (follower, follow_id) = ((a, id_a), (b, id_b)) if leads else ((b, id_b), (a, id_a))
    transcript.sync("", 5, group, 2, follow_id, connection=follower)
    assert follower.is_silent(), "the follower waits for the leader"
    transcript.sync(
        "two members: the leader syncs", 5, group, 2, lead_id, {id_a: b"A", id_b: b"B"}, connection=leader
    )
    transcript.record("two members: the follower gets its assignment", follower.receive())
    transcript.join(
        "two members: the follower joins again without changes", 9, group, follow_id, connection=follower
    )
    transcript.join("", 9, group, follow_id, protocols=CHANGED, connection=follower)
    assert follower.is_silent(), "the follower waits for the leader to join again"
    transcript.sync(
        "two members: the leader syncs during the rebalance", 5, group, 2, lead_id, connection=leader
    )
    transcript.commit(
        "two members: the leader commits during the rebalance",
        10,
        group,
        {0: 7},
        generation=2,
        member_id=lead_id,
    )
    transcript.leave("two members: the follower is removed", 5, group, (follow_id, None))
    transcript.record("two members: the removed follower gets an error", follower.receive())
    transcript.join("two members: the leader joins alone", 9, group, lead_id, connection=leader)
    transcript.sync(
        "two members: the leader gets all partitions",
        5,
        group,
        3,
        lead_id,
        {lead_id: b"AB"},
        connection=leader,
    )


def static(transcript: Transcript) -> None:
    a, b, group = transcript.cluster.connect("ca"), transcript.cluster.connect("cb"), "static"
    id_a = transcript.join("static: a joins", 9, group, instance="ia", connection=a).member_id
    transcript.sync("static: a syncs", 5, group, 1, id_a, {id_a: b"1"}, instance="ia", connection=a)
    transcript.join("", 9, group, instance="ib", connection=b)
    assert b.is_silent(), "b waits for a"
    joined = transcript.join("static: a joins again", 9, group, id_a, instance="ia", connection=a)
    id_b = transcript.record("static: b has joined", b.receive()).member_id
    if joined.leader == id_a:
        _static_pair(transcript, group, (a, id_a, "ia"), (b, id_b, "ib"))
    else:
        _static_pair(transcript, group, (b, id_b, "ib"), (a, id_a, "ia"))


def _static_pair(
    transcript: Transcript, group: str, lead: tuple[Connection, str, str], follow: tuple[Connection, str, str]
) -> None:
    (leader, lead_id, lead_name), (follower, follow_id, follow_name) = lead, follow
    transcript.sync("", 5, group, 2, follow_id, instance=follow_name, connection=follower)
    assignments = {lead_id: b"L", follow_id: b"F"}
    transcript.sync(
        "static: the leader syncs", 5, group, 2, lead_id, assignments, instance=lead_name, connection=leader
    )
    transcript.record("static: the follower gets its assignment", follower.receive())
    for version in (5, 8, 9):
        v, old = f"v{version}", follow_id
        follow_id = transcript.join(
            f"static: the follower joins after a restart {v}", version, group, instance=follow_name
        ).member_id
        transcript.sync(
            f"static: the follower syncs after a restart {v}", 5, group, 2, follow_id, instance=follow_name
        )
        heartbeat(
            transcript, f"static: the replaced member sends a heartbeat {v}", 4, group, 2, old, follow_name
        )
        transcript.commit(
            f"static: the replaced member commits {v}",
            9,
            group,
            {0: 1},
            generation=2,
            member_id=old,
            instance=follow_name,
        )
        transcript.leave(f"static: the replaced member leaves {v}", 5, group, (old, follow_name))
        lead_id = transcript.join(
            f"static: the leader joins after a restart {v}", version, group, instance=lead_name
        ).member_id
        transcript.sync(
            f"static: the leader syncs after a restart {v}", 5, group, 2, lead_id, instance=lead_name
        )
    described(transcript, "static: describe", 6, group)
    transcript.join("static: join with an unknown instance id", 9, group, follow_id, instance="zz")
    transcript.join(
        "static: join with the instance id of another member", 9, group, follow_id, instance=lead_name
    )
    transcript.leave(
        "static: remove members by instance id", 5, group, ("", follow_name), ("", "zz"), ("ghost", lead_name)
    )
    described(transcript, "static: describe during the rebalance", 6, group)


def connect(transcript: Transcript) -> None:
    group, protocols = "connect", [JoinGroupRequestProtocol(name="p", metadata=b"zz")]

    def join(label: str, member_id: str = "") -> str:
        joined = transcript.join(label, 9, group, member_id, protocol_type="connect", protocols=protocols)
        found: str = joined.member_id
        return found

    member = join("connect: the worker gets its member id")
    join("connect: the worker joins", member)
    transcript.sync(
        "connect: the worker syncs",
        5,
        group,
        1,
        member,
        {member: b"q"},
        protocol_type="connect",
        protocol="p",
    )
    transcript.delete_offsets("connect: delete offsets", group, {"t": [0]})


def delete(transcript: Transcript) -> None:
    transcript.delete_offsets("delete offsets of an unknown group", "nogroup", {"t": [0]})
    transcript.delete_offsets("delete offsets of the empty group id", "", {})
    transcript.delete_offsets("delete offsets of a simple group", "simple9", {"t": [0]})
    transcript.fetch("fetch after the deletion of offsets", 9, ["simple9"], None)
    deleted(transcript, "delete groups", 2, "simple2", "simple3", "dyn3")
    described(transcript, "describe a deleted group", 6, "dyn3")
    transcript.fetch("fetch of a deleted group", 9, ["dyn3"], None)


def list_all(transcript: Transcript) -> None:
    for version in range(6):
        states = ["Stable", "empty"] if version >= 4 else []
        listed(
            transcript, f"list v{version}", version, states=states, types=["CLASSIC"] if version >= 5 else []
        )
    listed(transcript, "list an unknown state", 5, states=["zz"])
    listed(transcript, "list an unknown type", 5, types=["zz"])


def heartbeat(
    transcript: Transcript,
    label: str,
    version: int,
    group: str,
    generation: int,
    member: str,
    instance: str | None = None,
) -> None:
    request = HeartbeatRequest(
        group_id=group, generation_id=generation, member_id=member, group_instance_id=instance
    )
    transcript.request(label, "heartbeat", version, request)


def described(
    transcript: Transcript, label: str, version: int, *groups: str, operations: bool = False
) -> None:
    request = DescribeGroupsRequest(groups=list(groups), include_authorized_operations=operations)
    transcript.request(label, "describe_groups", version, request)


def deleted(transcript: Transcript, label: str, version: int, *groups: str) -> None:
    transcript.request(label, "delete_groups", version, DeleteGroupsRequest(groups_names=list(groups)))


def listed(
    transcript: Transcript,
    label: str,
    version: int,
    *,
    states: list[str] | None = None,
    types: list[str] | None = None,
) -> None:
    request = ListGroupsRequest(states_filter=states or [], types_filter=types or [])
    transcript.request(label, "list_groups", version, request)


CHAPTERS: list[Callable[[Transcript], None]] = [
    find,
    commit,
    fetch,
    refusals,
    dynamic,
    two_members,
    static,
    connect,
    delete,
    list_all,
]
__all__ = ["CHAPTERS", "RANGE"]


def send_all(transcript: Transcript) -> None:
    for chapter in CHAPTERS:
        chapter(transcript)
