"""Builds the suggestions for electing a new partition leader."""

from collections.abc import Mapping

from ottla.overview.explanations.explanation import command
from ottla.overview.findings import Suggestion
from ottla.overview.text import Text
from ottla.protocol.ids import TopicPartition


def suggest_preferred_election(name: TopicPartition, bootstrap: str) -> Suggestion:
    text = Text(
        "The controller corrects this every few minutes. To do it now for {partition}:", partition=str(name)
    )
    return Suggestion(text, _election_command("preferred", name, bootstrap))


def suggest_unclean_election(name: TopicPartition, bootstrap: str) -> Suggestion:
    text = Text(
        "As a last resort, elect another leader for {partition} and lose its newest records:",
        partition=str(name),
    )
    return Suggestion(text, _election_command("unclean", name, bootstrap))


def _election_command(election_type: str, name: TopicPartition, bootstrap: str) -> tuple[str, ...]:
    options = ("--election-type", election_type, "--topic", name.topic, "--partition", name.partition)
    return command("leader-election", bootstrap, *options)


def suggest_longest_log_restart(name: TopicPartition, broker: int, bootstrap: str) -> Suggestion:
    """Suggest how to recover when all of a partition's replicas are withheld.

    Any election will fail until a restart releases one of the replicas.
    """
    text = Text(
        "All replicas of {partition} have lost records. Restart broker {id} cleanly, because it has the "
        "longest log. It may then lead all such partitions, so first save those whose log is longer on "
        "another broker. If a partition still has no leader after the restart, run the election that the "
        "status then suggests. To compare the logs:",
        partition=str(name),
        id=broker,
    )
    return Suggestion(text, command("status", bootstrap))


def broker_with_longest_log(log_ends: Mapping[int, int]) -> int:
    """Return the broker with the highest log end offset. The lowest id wins a tie."""
    return max(sorted(log_ends), key=lambda broker: log_ends[broker])
