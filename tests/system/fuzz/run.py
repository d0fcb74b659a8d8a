"""Fuzz every API and version, and check that a well-behaved client still works."""

import tempfile
from collections import Counter
from collections.abc import Callable, Sequence
from contextlib import closing
from dataclasses import dataclass, field
from pathlib import Path

from tests.system.fuzz.handshakes import HANDSHAKES, send_handshakes
from tests.system.fuzz.listeners import USERS
from tests.system.fuzz.resources import Resources
from tests.system.fuzz.series import ANSWERED, CLOSED, GARBLED, WAITING, Finding, Series, send_frames
from tests.system.fuzz.watched_node import watched_node

_GROWTH_MIB_MAX = 32


@dataclass
class Report:
    """Results of a run."""

    counts: Counter[str] = field(default_factory=Counter)
    findings: list[Finding] = field(default_factory=list)
    growth_mib: float = 0

    @property
    def frames(self) -> int:
        return sum(self.counts[outcome] for outcome in (ANSWERED, CLOSED, WAITING, GARBLED))

    @property
    def decoded_share(self) -> float:
        return self.counts["decoded"] / max(1, self.frames)


def run(
    all_series: Sequence[Series],
    numbers: Sequence[int],
    seed: int,
    record_unanswered: Callable[[Series, Report], None] = lambda series, report: None,
    planted: str = "",
) -> Report:
    """Start a node and fuzz it.

    Stops after the first series of frames that affects the well-behaved client.
    """
    report = Report()
    with (
        tempfile.TemporaryDirectory(prefix="fuzz-") as directory,
        watched_node(Path(directory), planted) as node,
        closing(Resources(node)) as resources,
    ):
        node.faults()  # ignore the slow imports for the first group
        before_mib = node.memory_mib()
        for series in all_series:
            metadata_end = resources.metadata_end()
            send = send_handshakes if series == HANDSHAKES else send_frames
            report.findings += send(node, resources, series, numbers, seed, report.counts)
            if series.listener in USERS and resources.metadata_end() != metadata_end:
                changed = "A user without this permission has changed the metadata."
                report.findings.append(Finding(series, numbers[-1], changed))
            if side_effect := resources.side_effect():
                report.findings.append(Finding(series, numbers[-1], side_effect))
                break
            report.growth_mib = node.memory_mib() - before_mib
            record_unanswered(series, report)
    if report.growth_mib >= _GROWTH_MIB_MAX:
        grown = f"The node grew by {report.growth_mib:.0f} MiB."
        report.findings.append(Finding(all_series[-1], numbers[-1], grown))
    return report
