"""Planted bugs that make a restore point inconsistent."""

from ottla.backup.copying import series
from ottla.backup.copying.recovery_line import Commit
from ottla.backup.repository.manifest import Manifest
from ottla.backup.restoring import replica
from ottla.backup.restoring.staged_logs import StagedLogs
from ottla.protocol.records.control import build_end_transaction
from ottla.sim.invariants import Invariant
from tests.sim.planted.planting import Plant, PlantedBug, instead
from tests.sim.scenarios.backup import follower
from tests.sim.scenarios.worlds import BACKUP

_WRONG_OR_MISSING_KEYS = [Invariant.EXACTLY_ONCE, Invariant.LIVENESS]


def _nothing_is_rolled_back() -> Plant:
    return instead(series, "markers_to_roll_back", lambda *_: set())


def _samples_during_commits_count() -> Plant:
    return instead(Commit, "overlaps", lambda *_: False)


def _unfinished_transactions_are_committed() -> Plant:
    return instead(replica, "build_end_transaction", lambda _, **given: build_end_transaction(True, **given))


def _a_standby_keeps_what_a_point_changes() -> Plant:
    return instead(Manifest, "unchanged_end", lambda _, copy: copy.end_offset)


def _a_standby_skips_a_manifest() -> Plant:
    async def advance_too_far(self: StagedLogs, number: int) -> None:
        await advance(self, number + 1)

    advance = StagedLogs.advance
    return instead(StagedLogs, "advance", advance_too_far)


def _many_delays() -> Plant:
    return instead(follower, "_DELAYED_SHARE", 0.15)


BUGS = tuple(
    PlantedBug(name, _WRONG_OR_MISSING_KEYS, plant, BACKUP, _many_delays)
    for name, plant in {
        "a restore point rolls nothing back": _nothing_is_rolled_back,
        "a restore point may end during a commit": _samples_during_commits_count,
        "a restore commits unfinished transactions": _unfinished_transactions_are_committed,
    }.items()
) + tuple(
    PlantedBug(
        name,
        [Invariant.DATA_INTEGRITY, Invariant.NO_UNEXPECTED_ERRORS, *_WRONG_OR_MISSING_KEYS],
        plant,
        BACKUP,
        _many_delays,
    )
    for name, plant in {
        "a standby keeps the batches that a restore point changes": _a_standby_keeps_what_a_point_changes,
        "a standby skips a manifest": _a_standby_skips_a_manifest,
    }.items()
)
