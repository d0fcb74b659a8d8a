"""`ottla dead-letters`: list, replay or discard records in dead-letter queues (DLQ)."""

import json
import sys
from collections.abc import Iterable, Sequence
from functools import partial
from itertools import islice
from typing import Any, Final, NamedTuple

import click

from ottla.cli.targets.cluster_access import TargetCluster, cluster_options, run_connected
from ottla.cli.targets.hints import hint_command
from ottla.cli.targets.name_completion import complete_topics
from ottla.cli.terminal.default_group import DefaultGroup
from ottla.cli.terminal.options import (
    combined,
    confirm,
    filter_option,
    json_option,
    reject_json_with_prompt,
    yes_option,
)
from ottla.cli.terminal.output import EXIT_PROBLEMS, Screen, format_local_time, table
from ottla.cli.workflows.overview import Overview, view_options
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.dead_letter import LetterId
from ottla.client.dead_letters.states import State
from ottla.overview.dead_letters import (
    DISCARD_WARNING,
    ORDER_WARNING,
    WAITING_HINT,
    DeadLetterTopic,
    DeadLetterTopics,
    OpenLetter,
    Summary,
)

_NONE_OPEN: Final = "No open dead letters."
_consumer_option = filter_option(
    "--consumer", "reader", metavar="NAME", help="Filter by consumer, such as group:billing."
)
_selection_options = combined(
    click.option(
        "--id", "ids", multiple=True, metavar="ID", help="A dead letter ID, such as 0@17. Repeatable."
    ),
    click.option("--all", "is_all", is_flag=True, help="Select all open dead letters."),
    _consumer_option,
    yes_option,
    json_option,
)


class _Listing(NamedTuple):
    letters: list[OpenLetter]
    total: int


@click.command()
@cluster_options("[TOPIC]", complete_topics)
@_consumer_option
@click.option(
    "--limit", type=click.IntRange(1), default=100, metavar="N", help="List at most N dead letters."
)
@view_options
def show(
    target: TargetCluster, topic: str | None = None, *, reader: str | None, limit: int, **view: Any
) -> int:
    """Count all open dead letters, or list one dead-letter topic."""
    if reader is not None and topic is None:
        raise click.UsageError("--consumer needs a TOPIC.")

    async def list_letters(topics: DeadLetterTopics, name: str) -> _Listing:
        dead_letters = await topics.open(name)
        letters = [
            letter async for letter in dead_letters.describe(islice(dead_letters.open_ids(reader), limit))
        ]
        return _Listing(letters, _count(dead_letters, reader))

    async def work(cluster: Cluster) -> int:
        topics = DeadLetterTopics(cluster)
        if topic is None:
            return await Overview(_summary_screen, _summary_json, _has_problems).show(topics.summary, **view)
        overview = Overview(_letters_screen, _letters_json, lambda listing: listing.total > 0)
        return await overview.show(partial(list_letters, topics, topic), **view)

    return run_connected(target, work)


@click.command()
@cluster_options("TOPIC", complete_topics, is_change=True)
@_selection_options
def replay(target: TargetCluster, topic: str, *, yes: bool, as_json: bool, **selection: Any) -> int:
    """Redeliver dead letters only to the consumer that failed. Fix the cause first."""
    reject_json_with_prompt(as_json=as_json, yes=yes)

    async def work(cluster: Cluster) -> int:
        dead_letters, ids, count = await _select(cluster, topic, **selection)
        if not as_json:
            print(ORDER_WARNING if count else _NONE_OPEN)
        if count and not yes:
            confirm(f"Replay {count} of the dead letters in {topic}?")
        accepted, refused = await dead_letters.replay(ids)

        if as_json:
            reasons = [{"reason": reason, "count": number} for reason, number in refused.items()]
            _print_result(target, topic, {"requested": accepted, "refused": reasons})
        else:
            if accepted:
                progress = hint_command("dead-letters", topic, target.bootstrap)
                print(f"Replays requested: {accepted}. To see which are still open: {progress}")
            for reason, number in refused.items():
                print(f"Not replayed: {number}. {reason}")
        return EXIT_PROBLEMS if refused else 0

    return run_connected(target, work)


@click.command()
@cluster_options("TOPIC", complete_topics, is_change=True)
@_selection_options
def discard(target: TargetCluster, topic: str, *, yes: bool, as_json: bool, **selection: Any) -> int:
    """Close dead letters without replaying them. This can't be undone."""
    reject_json_with_prompt(as_json=as_json, yes=yes)

    async def work(cluster: Cluster) -> int:
        dead_letters, ids, count = await _select(cluster, topic, **selection)
        if count:
            if not yes:
                confirm(f"Discard {count} of the dead letters in {topic}? They can't be replayed afterwards.")
            if await dead_letters.discard(ids):
                print(DISCARD_WARNING, file=sys.stderr)

        if as_json:
            _print_result(target, topic, {"discarded": count})
        else:
            print(f"Discarded: {count}." if count else _NONE_OPEN)
        return 0

    return run_connected(target, work)


def _print_result(target: TargetCluster, topic: str, fields: dict[str, object]) -> None:
    print(json.dumps({"status": "done", "cluster": target.bootstrap, "topic": topic, **fields}, indent=2))


async def _select(
    cluster: Cluster, topic: str, *, ids: Sequence[str], is_all: bool, reader: str | None
) -> tuple[DeadLetterTopic, Iterable[LetterId], int]:
    """Return the topic, the selected dead letters' IDs, and how many there are."""
    if bool(ids) == is_all:
        raise click.UsageError("Choose the dead letters with either --id or --all.")

    dead_letters = await DeadLetterTopics(cluster).open(topic)
    if is_all:
        return dead_letters, dead_letters.open_ids(reader), _count(dead_letters, reader)
    selected_ids = dead_letters.parse_ids(ids, reader)
    return dead_letters, selected_ids, len(selected_ids)


def _count(topic: DeadLetterTopic, reader: str | None) -> int:
    counts = topic.open_counts()
    if reader is not None and counts and reader not in counts:
        raise click.UsageError(f"{topic.name} only has dead letters from these consumers: {list(counts)}")
    return sum(count for name, count in counts.items() if reader in (None, name))


def _has_problems(summary: Summary) -> bool:
    return bool(summary.unread) or any(any(counts.values()) for counts in summary.counts.values())


def _summary_screen(summary: Summary) -> Screen:
    rows = [
        (topic, reader or "(unknown)", count)
        for topic, counts in summary.counts.items()
        for reader, count in counts.items()
        if count
    ]
    unread: Screen = [f"{topic} is not counted: {reason}" for topic, reason in summary.unread.items()]
    if not rows:
        return unread or [_NONE_OPEN]

    return [
        table(("TOPIC", "CONSUMER", "OPEN"), rows),
        *unread,
        "",
        "To list them, add the topic name.",
    ]


def _summary_json(summary: Summary) -> Any:
    return {"open": summary.counts, "unreadable": summary.unread}


def _letters_screen(listing: _Listing) -> Screen:
    letters = listing.letters
    if not letters:
        return [_NONE_OPEN]

    rows = [
        (
            letter.id,
            letter.reader or "(unknown)",
            _origin(letter),
            format_local_time(letter.failed_at_ms),
            letter.attempts or "?",
            letter.state,
            ": ".join(filter(None, (letter.error_class, letter.message))),
        )
        for letter in letters
    ]
    screen: Screen = [table(("ID", "CONSUMER", "ORIGIN", "TIME", "ATTEMPTS", "STATE", "REASON"), rows)]

    if listing.total > len(letters):
        screen += ["", f"Showing {len(letters)} of {listing.total}. To see more, use --limit."]
    for obstacle in dict.fromkeys(letter.obstacle for letter in letters if letter.obstacle):
        ids = ", ".join(str(letter.id) for letter in letters if letter.obstacle == obstacle)
        screen += ["", f"{ids} can't be replayed. {obstacle}"]
    if any(letter.state is not State.OPEN for letter in letters):
        screen += ["", WAITING_HINT]
    return screen


def _letters_json(listing: _Listing) -> Any:
    letters = [
        {
            "id": str(letter.id),
            "consumer": letter.reader or None,
            "topic": letter.origin.topic or None,
            "partition": letter.origin.partition if letter.origin.partition >= 0 else None,
            "offset": letter.origin_offset,
            "sourcePosition": letter.source_position or None,
            "failedAtMs": letter.failed_at_ms,
            "attempts": letter.attempts,
            "errorClass": letter.error_class,
            "message": letter.message,
            "responseCode": letter.response_code or None,
            "response": letter.response or None,
            "state": letter.state,
            "blocker": letter.obstacle,
        }
        for letter in listing.letters
    ]
    return {"open": listing.total, "deadLetters": letters}


def _origin(letter: OpenLetter) -> str:
    if letter.origin_offset is not None:
        return f"{letter.origin}@{letter.origin_offset}"
    return " for ".join(filter(None, (letter.source_position, letter.origin.topic))) or "(unknown)"


command = DefaultGroup(
    commands=[show, replay, discard],
    help="List, replay or discard dead letters from consumers, share groups, Streams and Connect. The "
    "exit code is 3 if any dead letters are still open.",
)
