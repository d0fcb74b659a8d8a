"""Parses the command line of the console consumer into consumer properties."""

import re
import sys
from datetime import timedelta
from typing import Any

from ottla.cli.java.exceptions import Ended, Failure
from ottla.cli.java.joptsimple import Usage
from ottla.cli.java.time import duration_ms
from ottla.cli.shared.client_properties import ClientProperties, Definition
from ottla.cli.shared.console.shared_options import ConsoleConsumerOptions
from ottla.client.core.consumer.settings import EARLIEST, LATEST
from ottla.protocol.config_exception import ConfigException, invalid
from ottla.protocol.ports import Entropy

_ANY = ("range", 0, None)
_ASSIGNORS = {
    "org.apache.kafka.clients.consumer.RangeAssignor": "range",
    "org.apache.kafka.clients.consumer.RoundRobinAssignor": "roundrobin",
    "org.apache.kafka.clients.consumer.StickyAssignor": "sticky",
    "org.apache.kafka.clients.consumer.CooperativeStickyAssignor": "cooperative-sticky",
}
_DEFINITIONS: dict[str, Definition] = {
    "allow.auto.create.topics": ("BOOLEAN", "true", None),
    "auto.commit.interval.ms": ("INT", "5000", _ANY),
    "auto.offset.reset": ("STRING", "latest", None),
    "check.crcs": ("BOOLEAN", "true", None),
    "client.rack": ("STRING", "", None),
    "enable.auto.commit": ("BOOLEAN", "true", None),
    "fetch.max.bytes": ("INT", "52428800", _ANY),
    "fetch.max.wait.ms": ("INT", "500", _ANY),
    "fetch.min.bytes": ("INT", "1", _ANY),
    "group.instance.id": ("STRING", None, ("not empty",)),
    "group.protocol": ("STRING", "classic", ("one of, in any case", ("CLASSIC", "CONSUMER"))),
    "group.remote.assignor": ("STRING", None, None),
    "heartbeat.interval.ms": ("INT", "3000", None),
    "isolation.level": ("STRING", "read_uncommitted", ("one of", ("read_committed", "read_uncommitted"))),
    "max.partition.fetch.bytes": ("INT", "1048576", _ANY),
    "max.poll.interval.ms": ("INT", "300000", ("range", 1, None)),
    "partition.assignment.strategy": ("LIST", ",".join([*_ASSIGNORS][::3]), None),
    "session.timeout.ms": ("INT", "45000", None),
}
_UNSUPPORTED = {
    "CLASSIC": ("group.remote.assignor",),
    "CONSUMER": ("partition.assignment.strategy", "heartbeat.interval.ms", "session.timeout.ms"),
}
"""Properties that can't be set for each group protocol."""
_OFFSET = re.compile(r"[+-]?[0-9]+")
_LONG_MAX = 2**63 - 1


class ConsumerOptions(ConsoleConsumerOptions):
    """The parsed command line of the console consumer."""

    def __init__(self, arguments: list[str], entropy: Entropy) -> None:
        about = "This tool helps to read data from Kafka topics and outputs it to standard output."
        super().__init__(Usage(__file__), arguments, about)
        self._check_required()
        from_file, given = self._given_properties("consumer.config")
        group = self._group(from_file, given, old_config="consumer.config")
        if group is not None and self.partition is not None:
            self._usage.end("Options group and partition cannot be specified together.")
        self.properties = self._properties(from_file | given, group, entropy)
        self.offset = self._offset()
        self.timeout_ms = self._timeout_ms()
        self.formatter = self._formatter()

    @property
    def include(self) -> str | None:
        return self._options.text("include")

    @property
    def partition(self) -> int | None:
        return self._options.number("partition")

    @property
    def skips_errors(self) -> bool:
        return self._options.has("skip-message-on-error")

    def _check_required(self) -> None:
        options, usage = self._options, self._usage
        usage.require_one(options, "topic", "include")
        if self.partition is not None:
            if not options.has("topic"):
                usage.end("The topic is required when partition is specified.")
            if options.has("from-beginning") and options.has("offset"):
                usage.end("Options from-beginning and offset cannot be specified together.")
        elif options.has("offset"):
            usage.end("The partition is required when offset is specified.")
        usage.require(options, "bootstrap-server")

    def _properties(self, given: dict[str, str], group: str | None, entropy: Entropy) -> dict[str, str]:
        self._set_offset_reset(given)
        given.setdefault("client.id", "console-consumer")
        if self._options.has("isolation-level"):
            given["isolation.level"] = self._options.text("isolation-level") or ""
        if group is None:
            # The group has a random name and is never used again, so it must not store offsets.
            given["group.id"] = f"console-consumer-{entropy.below(100_000)}"
            given.setdefault("enable.auto.commit", "false")
        else:
            given["group.id"] = group
        return given

    def _set_offset_reset(self, given: dict[str, str]) -> None:
        from_beginning = self._options.has("from-beginning")
        reset = given.get("auto.offset.reset")
        if reset is None:
            given["auto.offset.reset"] = "earliest" if from_beginning else "latest"
        elif from_beginning and reset != "earliest":
            sys.stderr.write(
                f"Can't simultaneously specify --from-beginning and 'auto.offset.reset={reset}', "
                "please remove one option\n"
            )
            raise Ended(1)

    def _offset(self) -> int:
        """Return the start in `--partition`: an offset, or a negative timestamp of ListOffsets."""
        text = self._options.text("offset")
        if text is None:
            return EARLIEST if self._options.has("from-beginning") else LATEST
        if text.lower() in ("earliest", "latest"):
            return EARLIEST if text.lower() == "earliest" else LATEST
        if not _OFFSET.fullmatch(text) or not 0 <= int(text) <= _LONG_MAX:
            self._usage.end(
                f"The provided offset value '{text}' is incorrect. Valid values are 'earliest', 'latest', "
                "or a non-negative long."
            )
        return int(text)


def consumer_properties(given: dict[str, str]) -> ClientProperties:
    """Parse consumer properties. Raises ConfigException."""
    properties = ClientProperties(given, _DEFINITIONS)
    _reset_to(properties["auto.offset.reset"])
    return properties


def consumer_arguments(properties: ClientProperties, client_id: str) -> dict[str, Any]:
    """Return the keyword arguments for a consumer. Raises ConfigException."""
    protocol = properties["group.protocol"].upper()
    unsupported = [name for name in _UNSUPPORTED[protocol] if properties.given.get(name, "").strip()]
    if unsupported:
        raise ConfigException(f"{', '.join(unsupported)} cannot be set when group.protocol={protocol}")
    assignors = [_assignor(name) for name in properties["partition.assignment.strategy"]]
    return properties.arguments(client_id, properties.names) | {
        "group_protocol": protocol.lower(),
        "group_id": properties.given["group.id"],
        "partition_assignment_strategy": assignors,
        "auto_offset_reset": _reset_to(properties["auto.offset.reset"]),
    }


def _reset_to(policy: str) -> str | timedelta:
    """Return the value of `auto.offset.reset`. A duration starts that long before now (KIP-1106)."""
    if policy in ("earliest", "latest", "none"):
        return policy
    try:
        duration = (
            duration_ms(policy.removeprefix("by_duration:")) if policy.startswith("by_duration:") else -1
        )
    except Failure:
        duration = -1
    if duration < 0:
        name = "auto.offset.reset"
        raise invalid(
            name,
            policy,
            f"Invalid value `{policy}` for configuration {name}. The value must be either 'earliest', "
            "'latest', 'none' or of the format 'by_duration:<PnDTnHnMn.nS.>'.",
        )
    return timedelta(milliseconds=duration)


def _assignor(class_name: str) -> str:
    name = _ASSIGNORS.get(class_name)
    if name is None:
        text = f"{class_name} ClassNotFoundException exception occurred"
        cause = Failure(class_name, "java.lang.ClassNotFoundException")
        raise Failure(text, "org.apache.kafka.common.KafkaException") from cause
    return name
