"""One planted bug for each disaster recovery rule."""

from collections.abc import Iterable
from typing import Any

from ottla.backup import verification
from ottla.backup.copying.log_copier import LogCopier
from ottla.backup.mirror import mirror
from ottla.backup.mirror.claims import Claimant
from ottla.backup.mirror.mirror import Mirror
from ottla.backup.mirror.stores import keys_of
from ottla.backup.restoring.checkpoint import StagedLog
from ottla.backup.restoring.staged_logs import StagedLogs
from ottla.protocol.ids import Offset
from ottla.server.core.log.partition_log import PartitionLog
from ottla.server.core.log.producers.snapshots import SnapshotContent
from ottla.server.core.log.remote_prefix import RemotePrefix
from ottla.server.core.tiering.layout import CorruptRemoteSegment
from ottla.server.core.tiering.records import RemoteSegmentMetadata
from ottla.server.runtime.tiering import objects
from ottla.server.runtime.tiering.objects import Objects
from ottla.sim.invariants import Invariant
from tests.sim.planted.planting import Plant, PlantedBug, instead
from tests.sim.scenarios.worlds import RECOVERY


async def _nothing(*_: Any) -> None:
    pass


def _listing_finds_nothing() -> Plant:
    async def no_keys(_: object) -> set[str]:
        return set()

    return instead(mirror, "segment_keys", no_keys)


def _copies_are_listed_without_a_transfer() -> Plant:
    async def skip_first(self: Objects, copy: RemoteSegmentMetadata, target: Any) -> None:
        if copy.base_offset or copy.partition.topic != "bills":
            await transfer(self, copy, target)

    transfer = Objects.mirror
    return instead(Objects, "mirror", skip_first)


def _prefix_has_no_producers() -> Plant:
    async def without_producers(self: Mirror, copy: RemoteSegmentMetadata) -> RemotePrefix | None:
        found = await prefix(self, copy)
        return found and found._replace(producer_snapshot=bytes(SnapshotContent().encode()))

    prefix = Mirror.prefix
    return instead(Mirror, "prefix", without_producers)


def _mirror_expires_with_the_cluster() -> Plant:
    async def ignore_series(self: Mirror, _: Iterable[RemoteSegmentMetadata]) -> None:
        await expire(self, ())

    expire = Mirror.expire
    return instead(Mirror, "expire", ignore_series)


def _logs_of_held_points_are_removed() -> Plant:
    async def keep_current(self: StagedLogs, first_ms: int, last_ms: int) -> None:
        await keep_window(self, first_ms, last_ms)
        for log_id, log in self._open.items():
            start = self.checkpoint.logs[log_id].copy.start_offset
            log.advance_log_start(Offset(min(start, log.log_end_offset)))
        await self.save()

    keep_window = StagedLogs.keep_window
    return instead(StagedLogs, "keep_window", keep_current)


def _a_base_restarts_the_standby() -> Plant:
    def only_in_series(self: StagedLog, copy: Any, *, is_same_series: bool) -> StagedLog | None:
        return continued(self, copy, is_same_series=True) if is_same_series else None

    continued = StagedLog.continued
    return instead(StagedLog, "continued", only_in_series)


_WRONG_RECORDS = [
    Invariant.DATA_INTEGRITY,
    Invariant.LIVENESS,
    Invariant.EXACT_RESTORE,
    Invariant.NO_UNEXPECTED_ERRORS,
]
_UNREADABLE = [Invariant.COMPLETE_HISTORY, Invariant.LIVENESS]
BUGS = tuple(
    PlantedBug(f"recovery: {name}", invariants, plant, RECOVERY)
    for name, invariants, plant in (
        ("each backup process mirrors everything", [Invariant.BOUNDED_RESOURCES], _listing_finds_nothing),
        ("a point lists what the mirror lacks", _UNREADABLE, _copies_are_listed_without_a_transfer),
        ("a replica begins without producers", [Invariant.EXACT_RESTORE], _prefix_has_no_producers),
        (
            "brokers ignore the owner",
            [Invariant.STORE_OWNER],
            lambda: instead(Objects, "_check_owner", _nothing),
        ),
        ("the mirror never expires", [Invariant.ERASURE], lambda: instead(Mirror, "expire", _nothing)),
        (
            "the mirror expires with the cluster",
            [Invariant.COMPLETE_HISTORY],
            _mirror_expires_with_the_cluster,
        ),
        ("a standby deletes segments of held points", _WRONG_RECORDS, _logs_of_held_points_are_removed),
        ("a base restarts the standby", [Invariant.BOUNDED_RESOURCES], _a_base_restarts_the_standby),
        (
            "compacted copies only grow",
            [Invariant.BOUNDED_RESOURCES],
            lambda: instead(LogCopier, "_follow_compaction", _nothing),
        ),
        (
            "producers survive a restore",
            [Invariant.EXACT_RESTORE],
            lambda: instead(PartitionLog, "forget_producers", lambda *_: None),
        ),
        ("the mirror is not verified", _UNREADABLE, lambda: instead(Mirror, "_verify", _nothing)),
        (
            "verify looks only for the manifest of a segment",
            [Invariant.VERIFIED_BACKUP],
            lambda: instead(verification, "keys_of", lambda copy: keys_of(copy)[:1]),
        ),
        (
            "a new backup prunes the history of the previous one",
            [Invariant.COMPLETE_HISTORY],
            lambda: instead(Claimant, "is_shared", _nothing),
        ),
        (
            "a missing key pair counts as damage",
            [Invariant.COMPLETE_HISTORY],
            lambda: instead(objects, "UndecryptableCopy", CorruptRemoteSegment),
        ),
    )
)
