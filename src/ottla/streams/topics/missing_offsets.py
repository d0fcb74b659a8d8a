"""Handles a task that has state but no committed offsets, and so would count its input a second time."""

import logging
from typing import Final

from ottla.ottla_command import ottla_command
from ottla.streams.group.tasks import TaskId
from ottla.streams.topics.start_offsets import TaskStart
from ottla.streams.topology.graph import Topology, TopologyError
from ottla.streams.topology.reset_advice import RESET_WARNING

_NO_OFFSETS: Final = (
    "Task {task} has state, but no committed offsets for {inputs}, so it {verb} count records twice. This "
    "happens if the offsets or the topic were deleted. To start without state, stop all processes and run "
    f"`reset`. {RESET_WARNING}"
)
_KEEP_STATE: Final = (
    "To keep the state, stop all processes and choose the offsets. If the topic was recreated, read it "
    "from the start:{reread}\nOtherwise, skip all records that have been written so far:{skip}"
)
_log = logging.getLogger("ottla.streams")


def report_missing_offsets(
    topology: Topology, task: TaskId, start: TaskStart, bootstrap: str, *, stops: bool
) -> None:
    """Raise TopologyError if `stops` is set and there are records to count again. Otherwise, log a warning.

    Without transactions, state can legitimately be written before the first offsets are.
    """
    inputs = sorted(partition.topic for partition in start.offsets)
    # A repartition topic is usually empty, but its writers may be about to repeat their records.
    may_repeat = not topology.internal_topics().isdisjoint(inputs) or any(
        offset < start.offset_ranges[partition].end for partition, offset in start.offsets.items()
    )
    if not may_repeat:
        return
    if not stops:
        _log.warning("%s", _NO_OFFSETS.format(task=task, inputs=", ".join(inputs), verb="may"))
        return

    def reset_commands(topics: list[str], target: str) -> str:
        command = ("groups", "reset-offsets", topology.application_id, "--bootstrap-server", bootstrap)
        return "".join(f"\n  {ottla_command(*command, '--topic', topic, '--to', target)}" for topic in topics)

    parts = [part for part in topology.subtopologies() if not part.is_global]
    all_inputs = [topology.topic(topic) for part in parts for topic in part.topics]
    problem = _NO_OFFSETS.format(task=task, inputs=", ".join(inputs), verb="would")
    remedy = _KEEP_STATE.format(
        reread=reset_commands(inputs, "start"), skip=reset_commands(all_inputs, "end")
    )
    raise TopologyError(f"{problem}\n{remedy}")
