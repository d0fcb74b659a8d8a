"""A replica's election state, which is preserved across restarts in the `quorum-state` file."""

import json
from collections.abc import Sequence
from typing import Any, NamedTuple

from ottla.protocol.uuid import ZERO, format_uuid, parse_uuid
from ottla.server.core.raft.voters import ReplicaKey

QUORUM_STATE_FILE = "quorum-state"
_NO_NODE = -1
_VERSIONS = (0, 1)


class QuorumStateError(Exception):
    """The `quorum-state` file is corrupt or has an unknown version.

    The node must not start, because it could vote twice.
    """


class ElectionState(NamedTuple):
    """The current epoch, its leader (if known), and who this replica voted for."""

    epoch: int
    leader_id: int | None = None
    voted_key: ReplicaKey | None = None

    def voted_for(self, replica: ReplicaKey) -> bool:
        """Return whether we voted for `replica`. Under kraft.version 0, votes have no directory id."""
        voted = self.voted_key
        if voted is None or voted.node_id != replica.node_id:
            return False
        return voted.directory_id in (ZERO, replica.directory_id)


def encode_quorum_state(election: ElectionState, kraft_version: int, voter_ids: Sequence[int]) -> bytes:
    """Serialize `quorum-state` the way Kafka does for this kraft.version.

    Version 0 includes `voter_ids`, because readers of that version require the field even though they don't
    use it.
    """
    voted = election.voted_key or ReplicaKey(_NO_NODE)
    leader_id = election.leader_id if election.leader_id is not None else _NO_NODE
    fields: dict[str, Any] = {"leaderId": leader_id, "leaderEpoch": election.epoch, "votedId": voted.node_id}

    if kraft_version == 0:
        voters = [{"voterId": voter_id} for voter_id in voter_ids]
        fields = {"clusterId": "", **fields, "appliedOffset": 0, "currentVoters": voters}
    else:
        fields["votedDirectoryId"] = format_uuid(voted.directory_id)
    fields["data_version"] = 0 if kraft_version == 0 else 1
    return json.dumps(fields, separators=(",", ":")).encode()


def decode_quorum_state(content: bytes) -> ElectionState:
    """Parse the content of `quorum-state`, version 0 or 1. Raises `QuorumStateError`."""
    fields = _read_object(content)
    version = _field(fields, "data_version", int)
    if version not in _VERSIONS:
        raise QuorumStateError(
            f"data_version ({version}) is not within the min ({_VERSIONS[0]}) and max ({_VERSIONS[-1]}) "
            "supported version"
        )

    if version == 0:
        _field(fields, "clusterId", str)
        _field(fields, "appliedOffset", int)
        _field(fields, "currentVoters", list)

    leader_id = _field(fields, "leaderId", int)
    voted_id = _field(fields, "votedId", int)
    directory = parse_uuid(_field(fields, "votedDirectoryId", str)) if version == 1 else ZERO
    return ElectionState(
        epoch=_field(fields, "leaderEpoch", int),
        leader_id=leader_id if leader_id != _NO_NODE else None,
        voted_key=ReplicaKey(voted_id, directory) if voted_id != _NO_NODE else None,
    )


def is_dynamic_quorum_state(content: bytes) -> bool:
    """Return whether `quorum-state` was written with kraft.version 1. Raises `QuorumStateError`."""
    return bool(_field(_read_object(content), "data_version", int))


def _read_object(content: bytes) -> dict[str, Any]:
    line = content.split(b"\n", 1)[0]
    if not line:
        raise QuorumStateError("File ended prematurely.")

    try:
        fields = json.loads(line)
    except ValueError as error:
        raise QuorumStateError(f"{QUORUM_STATE_FILE} is not valid JSON: {error}") from error

    if not isinstance(fields, dict):
        raise QuorumStateError(f"Deserialized node {fields} is not an object node")
    return fields


def _field(fields: dict[str, Any], name: str, kind: type) -> Any:
    if name not in fields:
        raise QuorumStateError(f"Deserialized node {json.dumps(fields)} does not have {name} field")
    value = fields[name]
    if not isinstance(value, kind) or isinstance(value, bool):
        raise QuorumStateError(f"{name} of {QUORUM_STATE_FILE} is {value!r}")
    return value
