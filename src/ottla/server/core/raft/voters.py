"""The metadata quorum's voters, with their ids, directories and endpoints (KIP-853)."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import NamedTuple

from ottla.protocol.uuid import ZERO, Uuid, format_uuid


class Address(NamedTuple):
    """A listener's host and port."""

    host: str
    port: int


Endpoints = Mapping[str, Address]
"""Addresses, keyed by upper-case listener name."""


class Node(NamedTuple):
    """The destination of a request.

    Bootstrap servers' real ids are unknown, so they are numbered -2, -3 and so on.
    """

    node_id: int
    host: str
    port: int


class ReplicaKey(NamedTuple):
    """Identifies one replica of the log by its node id and directory id.

    The directory id is `ZERO` if it is unknown, as it is for static voters.
    """

    node_id: int
    directory_id: Uuid = ZERO

    def __str__(self) -> str:
        directory = "<undefined>" if self.directory_id == ZERO else format_uuid(self.directory_id)
        return f"ReplicaKey(id={self.node_id}, directoryId={directory})"


class VersionRange(NamedTuple):
    """The range of `kraft.version` levels that a replica supports."""

    lowest: int
    highest: int


SUPPORTED_KRAFT_VERSIONS = VersionRange(0, 1)


class Voter(NamedTuple):
    """A voter's identity, endpoints and supported kraft.versions."""

    key: ReplicaKey
    endpoints: Endpoints
    kraft_versions: VersionRange

    def is_replica(self, replica: ReplicaKey) -> bool:
        """Return whether `replica` is this voter.

        If the voter has no directory id, only the node ids are compared.
        """
        if self.key.node_id != replica.node_id:
            return False
        return self.key.directory_id in (ZERO, replica.directory_id)

    def node(self, listener: str) -> Node | None:
        address = self.endpoints.get(listener)
        return Node(self.key.node_id, *address) if address is not None else None


@dataclass(frozen=True, slots=True)
class VoterSet:
    """An immutable set of voters."""

    by_id: Mapping[int, Voter]

    @classmethod
    def of(cls, *voters: Voter) -> "VoterSet":
        return cls({voter.key.node_id: voter for voter in voters})

    @classmethod
    def static(cls, listener: str, addresses: Mapping[int, Address]) -> "VoterSet":
        """Build the voter set for `controller.quorum.voters`: no directory ids, and kraft.version 0."""
        return cls.of(
            *(
                Voter(ReplicaKey(node_id), {listener: address}, VersionRange(0, 0))
                for node_id, address in addresses.items()
            )
        )

    @property
    def ids(self) -> list[int]:
        return sorted(self.by_id)

    def __len__(self) -> int:
        return len(self.by_id)

    def voters(self) -> list[Voter]:
        """Return all voters, sorted by id."""
        return [self.by_id[node_id] for node_id in self.ids]

    def is_voter(self, replica: ReplicaKey) -> bool:
        voter = self.by_id.get(replica.node_id)
        return voter is not None and voter.is_replica(replica)

    def is_only_voter(self, replica: ReplicaKey) -> bool:
        return len(self) == 1 and self.is_voter(replica)

    def endpoints(self, node_id: int) -> Endpoints:
        voter = self.by_id.get(node_id)
        return voter.endpoints if voter is not None else {}

    def needs_update(self, updated: Voter) -> bool:
        """Return whether this set contains the voter `updated`, but with outdated data."""
        voter = self.by_id.get(updated.key.node_id)
        return voter is not None and voter.is_replica(updated.key) and voter != updated

    def updated(self, voter: Voter, *, ignoring_directory: bool = False) -> "VoterSet | None":
        """Return a copy with `voter`'s details updated, or None if `voter` isn't in the set."""
        known = self.by_id.get(voter.key.node_id)
        if known is None or not (ignoring_directory or known.is_replica(voter.key)):
            return None
        return VoterSet({**self.by_id, voter.key.node_id: voter})

    def added(self, voter: Voter) -> "VoterSet | None":
        """Return a copy with `voter` added, or None if its node is already a voter."""
        if voter.key.node_id in self.by_id:
            return None
        return VoterSet({**self.by_id, voter.key.node_id: voter})

    def removed(self, replica: ReplicaKey) -> "VoterSet | None":
        """Return a copy without `replica`, or None if `replica` isn't a voter or is the only voter."""
        voter = self.by_id.get(replica.node_id)
        if voter is None or voter.key != replica or len(self) == 1:
            return None
        return VoterSet(
            {node_id: known for node_id, known in self.by_id.items() if node_id != replica.node_id}
        )

    def support(self, kraft_version: int) -> bool:
        return all(
            v.kraft_versions.lowest <= kraft_version <= v.kraft_versions.highest for v in self.voters()
        )
