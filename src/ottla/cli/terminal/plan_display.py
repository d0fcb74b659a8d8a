"""Displays a plan of replica moves, and its progress while it runs."""

from collections import Counter
from collections.abc import Mapping, Sequence
from typing import Any, Final

from rich.console import Console
from rich.progress import BarColumn, TextColumn, TimeRemainingColumn
from rich.progress import Progress as Bar

from ottla.cli.terminal.output import Screen, table
from ottla.operations.mover.mover import MoveProgress
from ottla.operations.planner.layout import Layout, Move, Replicas
from ottla.overview.phrases import format_size
from ottla.protocol.ids import TopicPartition

_MOVES_SHOWN_MAX: Final = 20


def plan_json(layout: Layout, moves: Sequence[Move]) -> dict[str, Any]:
    before = _loads(layout, {})
    after = _loads(layout, {move.name: move.after for move in moves})
    return {
        "brokers": [
            {"id": id_, "rack": broker.rack, "up": broker.is_up, "before": before[id_], "after": after[id_]}
            for id_, broker in sorted(layout.brokers.items())
        ],
        "moves": [
            {
                "topic": move.name.topic,
                "partition": move.name.partition,
                "before": move.before,
                "after": move.after,
                "bytesToCopy": move.bytes_to_copy,
            }
            for move in moves
        ],
    }


def plan_screen(layout: Layout, moves: Sequence[Move], bytes_per_s: int) -> Screen:
    before = _loads(layout, {})
    after = _loads(layout, {move.name: move.after for move in moves})
    rows = [
        (
            id_,
            "up" if broker.is_up else "down",
            broker.rack,
            *(f"{before[id_][load]} -> {after[id_][load]}" for load in ("replicas", "leaders")),
            f"{format_size(before[id_]['bytes'])} -> {format_size(after[id_]['bytes'])}",
        )
        for id_, broker in sorted(layout.brokers.items())
    ]
    return [
        *moves_screen(moves),
        table(("BROKER", "STATE", "RACK", "REPLICAS", "LEADS", "SIZE"), rows),
        "",
        f"Replicas to copy: {sum(len(move.added) for move in moves)}, totalling "
        f"{format_size(sum(move.bytes_to_copy for move in moves))}, "
        f"at up to {format_size(bytes_per_s)}/s per broker.",
    ]


def moves_screen(moves: Sequence[Move]) -> Screen:
    """Return a table of the largest moves."""
    largest = sorted(moves, key=lambda move: (-move.bytes_to_copy, -len(move.added)))[:_MOVES_SHOWN_MAX]
    rows = [
        (
            move.name,
            ",".join(map(str, move.before)),
            ",".join(map(str, move.after)),
            format_size(move.bytes_to_copy) if move.added else None,
            "in progress"
            if move.has_started
            else "new leader"
            if set(move.before) == set(move.after)
            else None,
        )
        for move in largest
    ]

    hidden = len(moves) - len(largest)
    more = [f"and {hidden} more. Use --dry-run --json to list them all."] if hidden else []
    return [table(("PARTITION", "FROM", "TO", "COPY", ""), rows), *more, ""]


def _loads(layout: Layout, changes: Mapping[TopicPartition, Replicas]) -> dict[int, Counter[str]]:
    loads = {broker: Counter({"replicas": 0, "leaders": 0, "bytes": 0}) for broker in layout.brokers}
    for name, partition in layout.partitions.items():
        leader = changes[name][0] if name in changes else partition.leader
        for broker in changes.get(name, partition.replicas):
            loads[broker].update(replicas=1, leaders=broker == leader, bytes=partition.size)
    return loads


class ProgressDisplay:
    """Reports progress on standard error.

    On a terminal, it shows a bar. Otherwise, it prints a line whenever more moves have completed.
    """

    def __init__(self) -> None:
        self._console = Console(stderr=True, markup=False, highlight=False, soft_wrap=True)
        columns = (BarColumn(), TextColumn("{task.description}"), TimeRemainingColumn())
        self.bar = Bar(*columns, console=self._console, transient=True, disable=not self._console.is_terminal)
        self._task = self.bar.add_task("", total=None)
        self._moves_done = 0
        self._last_notice = ""

    def show(self, progress: MoveProgress) -> None:
        text = (
            f"{progress.moves_done} of {progress.moves} partitions, "
            f"{format_size(progress.bytes_done)} of {format_size(progress.bytes)}"
        )

        # Count each move as one extra byte, so that the bar also advances for empty partitions.
        done = progress.bytes_done + progress.moves_done
        self.bar.update(self._task, description=text, completed=done, total=progress.bytes + progress.moves)

        if self.bar.disable and progress.moves_done != self._moves_done:
            self._console.print(text)
        self._moves_done = progress.moves_done

    def notify(self, notice: str) -> None:
        if notice != self._last_notice:
            self._console.print(notice)
        self._last_notice = notice
