"""The invariants of a simulated cluster. Messages, planted bugs and tests refer to them by name."""

from enum import Enum


class Invariant(Enum):
    """A rule that the checkers verify. Each member's value is its one-sentence definition."""

    # Logs and replication
    DURABILITY = (
        "An acknowledged record stays in the log until retention, compaction or DeleteRecords removes it"
    )
    RECOVERY_POINT = "A power loss removes no record below the recovery point"
    LOG_MATCHING = "The replicas of a partition hold the same batches below the high watermark"
    ELECTION_SAFETY = "An epoch has at most one leader, and a voter votes for at most one candidate in it"
    LEADER_COMPLETENESS = "The leader of the newest epoch has all committed records"
    MAXIMAL_ISR = "A leader waits for every replica that the controller may elect (KIP-497)"
    HIGH_WATERMARK = (
        "The high watermark lies within the log, never decreases, and needs min.insync.replicas to advance"
    )
    CONTIGUOUS_OFFSETS = "The offsets of a log have no gaps, and its leader epochs never decrease"
    DATA_INTEGRITY = "Batches and responses arrive complete, unchanged and where they belong"
    COMPACTION = "Compaction keeps the newest record of each key, and tombstones for delete.retention.ms"
    DELETE_RECORDS = "DeleteRecords removes the records from all replicas that are in sync"
    IDEMPOTENT_RECOVERY = "A log can be recovered after any crash, and a second recovery changes nothing"
    COMPLETE_HISTORY = (
        "Each offset from the start of a tiered log is on the disk or in the store, and readable"
    )
    NO_ORPHANS = (
        "Each object in the store belongs to a complete copy that has not expired, or is deleted soon"
    )

    # Disaster recovery
    EXACT_RESTORE = "A restored cluster has the records of its restore point, and no producer of its original"
    VERIFIED_BACKUP = "If `backup verify` exits with 0, every object that a listed restore point needs exists"
    STORE_OWNER = "Only the owner of a store changes it"
    ERASURE = "A deleted record leaves the backup, the mirror and the standbys after --keep, or by --erase"

    # Producers, consumers and groups
    IDEMPOTENCE = "A batch that an idempotent producer sends several times is written once and in sequence"
    CONSISTENT_READS = (
        "A consumer reads offsets in order, without skipping records, and an offset never changes its record"
    )
    ISOLATION = "Consumers read up to the high watermark, or with read_committed up to the last stable offset"
    NO_ABORTED_READS = "Consumers with read_committed get no records of aborted transactions"
    ATOMICITY = "Consumers with read_committed get all records of a transaction or none"
    EXACTLY_ONCE = "Consumers with read_committed get each record of the committed transactions exactly once"
    EXCLUSIVE_ASSIGNMENT = "A partition has at most one owner in each generation of a group"
    COMMITTED_OFFSETS = (
        "OffsetFetch returns no offset older than the last acknowledged commit of the current generation"
    )
    COMPLETE_DELIVERY = "Each record in the log is delivered to a member of a share group"
    SINGLE_COMPLETION = "A record that a share group has finished is never delivered and acknowledged again"
    DELIVERY_LIMIT = "A share group delivers a record no more often than its limit"
    DEAD_LETTERS = "A share group copies each record that no member can process to its dead-letter queue"
    KEY_ORDER = "The records of one producer with the same key are written once, in the order of the calls"
    HANDLED_BEFORE_COMMIT = "A consumer commits or accepts a record only after the application has handled it"
    FAILURE_POLICY = "Failures make no valid record a dead letter, and repeat calls only within bounds"
    READINESS = (
        "A reader that is ready makes progress, and a stalled reader names the record that it waits at"
    )
    SOURCE_OFFSETS = "A source continues at an offset before which Kafka has all its records"
    CLEAN_CLOSE = "A closed client has no task and no connection, even if a call of close was cancelled"

    # Security
    PERMISSIONS = "A broker refuses requests that no ACL in its metadata allows"
    SESSIONS = "After the end of its session, a client must log in before its next request"
    QUOTAS = "A broker accepts no more bytes from a user than its quota allows"

    # Nodes and the cluster
    METADATA_CONSISTENCY = "All nodes have the same metadata, with all acknowledged changes"
    COMPLETE_MOVES = (
        "A rebalance or decommission reaches its goal, keeps all replicas, and leaves no throttle"
    )
    BOUNDED_RESOURCES = "The memory, requests and files that a node holds stay below their limits"
    NON_BLOCKING = (
        "On its event loop, a serving node syncs, renames and removes nothing, and reads only cached bytes"
    )
    LIVENESS = "Requests, restarts and replication finish within a time limit once no fault prevents it"
    NO_UNEXPECTED_ERRORS = "No node or client fails in a way that the injected faults do not explain"


class Violation(Exception):
    """An invariant was violated. The message gives its name, what was observed, and its definition."""

    def __init__(self, invariant: Invariant, observation: str) -> None:
        super().__init__(invariant, observation)
        self.invariant = invariant
        self.observation = observation

    def __str__(self) -> str:
        return f"{self.invariant.name}: {self.observation} ({self.invariant.value})"
