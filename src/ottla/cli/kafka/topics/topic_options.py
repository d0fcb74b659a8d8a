"""Parses the options for creating and altering topics."""

import re
from dataclasses import dataclass

from ottla.cli.java.exceptions import IllegalArgument, JavaException
from ottla.cli.java.joptsimple import Options
from ottla.cli.java.number import number
from ottla.cli.java.split import split
from ottla.server.config.definitions import TOPIC

_BLANK_EQUALS = re.compile(r"\s*=\s*")


@dataclass(frozen=True, slots=True)
class TopicOptions:
    """The topic options given on the command line. None means that the cluster's default applies."""

    name: str
    partitions: int | None
    replication_factor: int | None
    assignment: dict[int, list[int]]
    configs: dict[str, str]


def parse_topic_options(options: Options) -> TopicOptions:
    """Parse the topic options. Raises JavaException or ConfigException if they are invalid."""
    name = options.text("topic")
    assert name is not None, "checked before"
    partitions = options.number("partitions")
    factor = options.number("replication-factor")
    text = options.text("replica-assignment")
    return TopicOptions(name, partitions, factor, _assignment(text) if text else {}, _configs(options))


def _assignment(text: str) -> dict[int, list[int]]:
    """Parse a replica assignment such as `1:2,2:1`, which lists each partition's brokers."""
    assignment: dict[int, list[int]] = {}
    for index, part in enumerate(split(text, ",")):
        brokers = [number(word.strip()) for word in split(part, ":")]
        duplicates = {broker for broker in brokers if brokers.count(broker) > 1}
        if duplicates:
            raise JavaException(
                "Partition replica lists may not contain duplicate entries: "
                + ",".join(str(broker_id) for broker_id in sorted(duplicates)),
                "org.apache.kafka.tools.AdminCommandFailedException",
            )

        assignment[index] = brokers
        if len(brokers) != len(assignment[0]):
            listed = ", ".join(str(broker) for broker in brokers)
            raise JavaException(
                f"Partition {index} has different replication factor: [{listed}]",
                "org.apache.kafka.tools.AdminOperationException",
            )
    return assignment


def _configs(options: Options) -> dict[str, str]:
    pairs = [split(_BLANK_EQUALS.sub("=", text), "=") for text in options.texts("config")]
    if any(len(pair) != 2 for pair in pairs):
        raise IllegalArgument(
            "requirement failed: Invalid topic config: all configs to be added must be in the format "
            '"key=val".'
        )

    configs = {key.strip(): value.strip() for key, value in pairs}
    for name in configs:
        if name not in TOPIC:
            raise JavaException(
                f"Unknown topic config name: {name}",
                "org.apache.kafka.common.errors.InvalidConfigurationException",
            )
    TOPIC.check(configs)
    return configs
