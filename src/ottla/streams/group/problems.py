"""Application problems that the group coordinator reports."""

from collections.abc import Iterable, Sequence
from enum import IntEnum
from typing import Any, Final, NamedTuple

from ottla.streams.topology.reset_advice import RESET_WARNING


class ProblemCode(IntEnum):
    """The kinds of problem, numbered as in Kafka's protocol."""

    STALE_TOPOLOGY = 0
    MISSING_SOURCE_TOPICS = 1
    INCORRECTLY_PARTITIONED_TOPICS = 2
    MISSING_INTERNAL_TOPICS = 3
    SHUTDOWN_APPLICATION = 4
    ASSIGNMENT_DELAYED = 5
    UNKNOWN = 127
    """A status from a newer Kafka version that this client doesn't recognize."""

    @classmethod
    def _missing_(cls, value: object) -> "ProblemCode":
        return cls.UNKNOWN


class Problem(NamedTuple):
    """A problem, with the coordinator's message."""

    status: ProblemCode
    detail: str

    def text(self, topics_command: str) -> str:
        """Return a message that describes the problem and how to fix it.

        `topics_command` is the shell command that runs the topics tool, which the message may suggest.
        """
        advice = _ADVICE.get(self.status, "").format(topics_command=topics_command)
        return f"{self.detail.removesuffix('.')}. {advice}" if advice else self.detail


_ADVICE: Final = {
    ProblemCode.STALE_TOPOLOGY: "Other members are running a newer version of the application.",
    ProblemCode.MISSING_SOURCE_TOPICS: "Create them first, for example with {topics_command} --create.",
    ProblemCode.INCORRECTLY_PARTITIONED_TOPICS: (
        "Topics that are joined need the same number of partitions: call `repartition` on one of the "
        "streams. An internal topic's partition count can't be changed: if it belongs to a `repartition` "
        "step and no later step has state, rename that step. Otherwise, stop all processes and run the "
        f"`reset` command. {RESET_WARNING}"
    ),
}
PROBLEM_TIMEOUT_MS: Final = {
    ProblemCode.MISSING_SOURCE_TOPICS: 2_000,
    ProblemCode.INCORRECTLY_PARTITIONED_TOPICS: 2_000,
    ProblemCode.MISSING_INTERNAL_TOPICS: 30_000,
    ProblemCode.SHUTDOWN_APPLICATION: 0,
}
"""How long each kind of problem may last before the application fails. Unlisted kinds never time out."""


def read_problems(statuses: Iterable[Any]) -> Sequence[Problem]:
    """Parse the problems in a heartbeat response."""
    return tuple([Problem(ProblemCode(status.status_code), status.status_detail) for status in statuses])
