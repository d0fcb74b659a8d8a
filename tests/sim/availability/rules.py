"""Patches that disable the availability rules, so that a case shows what Apache Kafka would do."""

from ottla.client.connecting.failure_detector import FailureDetector
from ottla.server.core.replication.disk_space import DiskSpace
from ottla.server.core.replication.fsync_progress import FsyncProgress
from ottla.server.runtime.peers import directory_assignments
from ottla.server.runtime.peers.fencing_watch import FencingWatch
from tests.sim.planted.planting import Plant, all_of, instead


def without_rules() -> Plant:
    return all_of(
        instead(FsyncProgress, "check", lambda *_: 0),
        instead(FencingWatch, "_is_in_doubt", property(lambda _: False)),
        instead(DiskSpace, "update", lambda *_: None),
        instead(directory_assignments, "must_withhold", lambda *_, **__: False),
        instead(FailureDetector, "add", lambda *_: None),
    )
