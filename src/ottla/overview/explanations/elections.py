"""The suggestions that give a partition a leader at the price of records."""

from collections.abc import Mapping

from ottla.overview.explanations.explanation import command
from ottla.overview.findings import Suggestion
from ottla.overview.text import Text
from ottla.protocol.ids import TopicPartition


def unclean_election(name: TopicPartition, bootstrap: str) -> Suggestion:
    return Suggestion(
        Text(
            "As a last resort, elect another leader of {partition} and lose its newest records:",
            partition=str(name),
        ),
        command(
            "leader-election",
            bootstrap,
            *("--election-type", "unclean"),
            *("--topic", name.topic, "--partition", name.partition),
        ),
    )


def release_longest_log(name: TopicPartition, broker: int, bootstrap: str) -> Suggestion:
    """Suggest the way out if all replicas are withheld. An election fails until a restart releases one."""
    text = Text(
        "All replicas of {partition} have lost records. Restart broker {id} cleanly, because it has the "
        "longest log. It then leads all such partitions, so first save those whose log is longer on another "
        "broker. To compare the logs:",
        partition=str(name),
        id=broker,
    )
    return Suggestion(text, command("status", bootstrap))


def longest_log(log_ends: Mapping[int, int]) -> int:
    """Return the broker with the highest log end offset. The lowest id wins a tie."""
    return max(sorted(log_ends), key=lambda broker: log_ends[broker])
