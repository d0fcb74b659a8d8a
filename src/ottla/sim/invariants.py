"""The invariants of a simulated cluster. Messages, planted bugs and tests refer to them by name."""

from enum import Enum


class Invariant(Enum):
    """A rule that the checkers verify. Each member's value is its one-sentence definition."""

    # Logs and replication
    DURABILITY = (
        "An acknowledged record stays in the log until retention, compaction or DeleteRecords removes it"
    )
    RECOVERY_POINT = "A power loss never removes a record below the recovery point"
    LOG_MATCHING = "The replicas of a partition hold the same batches below the high watermark"
    ELECTION_SAFETY = "An epoch has at most one leader, and a voter votes for at most one candidate per epoch"
    LEADER_COMPLETENESS = "The leader of the newest epoch has all committed records"
    MAXIMAL_ISR = "A leader waits for every replica that the controller may elect (KIP-497)"
    HIGH_WATERMARK = (
        "The high watermark stays within the log, never decreases, and advances only when "
        "min.insync.replicas is met"
    )
    CONTIGUOUS_OFFSETS = "A log's offsets have no gaps, and its leader epochs never decrease"
    DATA_INTEGRITY = "Batches and responses arrive complete, unchanged and at the right destination"
    COMPACTION = (
        "Compaction keeps the newest record for each key, and keeps tombstones for delete.retention.ms"
    )
    DELETE_RECORDS = "DeleteRecords removes the records from all in-sync replicas"
    IDEMPOTENT_RECOVERY = "A log can be recovered after any crash, and a second recovery changes nothing"
    COMPLETE_HISTORY = (
        "Every offset from the start of a tiered log is readable, either from disk or from the store"
    )
    NO_ORPHANS = "Each object in the store belongs to a complete, unexpired copy, or will be deleted soon"

    # Disaster recovery
    EXACT_RESTORE = (
        "A restored cluster has the records from its restore point, and none of the original cluster's "
        "producers"
    )
    VERIFIED_BACKUP = "If `backup verify` exits with 0, every object that a listed restore point needs exists"
    STORE_OWNER = "Only a store's owner modifies it"
    ERASURE = (
        "A deleted record disappears from the backup, the mirror and the standbys after --keep, or with "
        "--erase"
    )

    # Producers, consumers and groups
    IDEMPOTENCE = "A batch that an idempotent producer sends several times is written once and in sequence"
    PRODUCER_STATE = "A replica's producer state, and each copy of it, reflects the batches below its offset"
    CONSISTENT_READS = (
        "A consumer reads offsets in order without skipping records, and the record at an offset never "
        "changes"
    )
    ISOLATION = "Consumers read up to the high watermark, or with read_committed up to the last stable offset"
    NO_ABORTED_READS = "Consumers with read_committed never receive records from aborted transactions"
    ATOMICITY = "Consumers with read_committed receive either all of a transaction's records or none"
    EXACTLY_ONCE = (
        "Consumers with read_committed receive each record from a committed transaction exactly once"
    )
    EXCLUSIVE_ASSIGNMENT = "A partition has at most one owner in each generation of a group"
    COMMITTED_OFFSETS = (
        "OffsetFetch never returns an offset older than the last acknowledged commit in the current "
        "generation"
    )
    COMPLETE_DELIVERY = "Each record in the log is delivered to a member of a share group"
    SINGLE_COMPLETION = "A record that a share group has finished is never delivered and acknowledged again"
    DELIVERY_LIMIT = "A share group never delivers a record more times than its limit allows"
    DEAD_LETTERS = "A share group copies each record that no member can process to its dead-letter queue"
    KEY_ORDER = (
        "A producer's records with the same key are written once, in the order in which they were sent"
    )
    HANDLED_BEFORE_COMMIT = "A consumer commits or accepts a record only after the application has handled it"
    FAILURE_POLICY = (
        "Failures never turn a valid record into a dead letter, and calls are repeated only a bounded "
        "number of times"
    )
    READINESS = "A ready reader makes progress, and a stalled reader reports the record that it is blocked on"
    SOURCE_OFFSETS = "A source resumes only from an offset whose earlier records are all in Kafka"
    CLEAN_CLOSE = "A closed client leaves no tasks or connections behind, even if a close call was cancelled"

    # Security
    PERMISSIONS = "A broker rejects any request that the ACLs in its metadata don't allow"
    SESSIONS = "Once its session ends, a client must authenticate again before its next request"
    QUOTAS = "A broker never accepts more bytes from a user than the user's quota allows"

    # Nodes and the cluster
    METADATA_CONSISTENCY = "All nodes have the same metadata, including every acknowledged change"
    COMPLETE_MOVES = (
        "A rebalance or decommission reaches its goal, keeps all replicas, and leaves no throttle behind"
    )
    BOUNDED_RESOURCES = "The memory, requests and files that a node holds stay below their limits"
    NON_BLOCKING = (
        "A serving node never syncs, renames or removes files on its event loop, and reads only cached "
        "bytes there"
    )
    LIVENESS = "Requests, restarts and replication finish within a time limit once no fault prevents them"
    NO_UNEXPECTED_ERRORS = "No node or client fails in a way that the injected faults do not explain"


class Violation(Exception):
    """An invariant was violated. The message names and defines the invariant, and says what was observed."""

    def __init__(self, invariant: Invariant, observation: str) -> None:
        super().__init__(invariant, observation)
        self.invariant = invariant
        self.observation = observation

    def __str__(self) -> str:
        return f"{self.invariant.name}: {self.observation} ({self.invariant.value})"
