"""Parses the command line of the console share consumer, and the properties of share consumers."""

from typing import Any, Final

from ottla.cli.java.joptsimple import Usage
from ottla.cli.shared.client_properties import ClientProperties, Definition
from ottla.cli.shared.console.shared_options import ConsoleConsumerOptions
from ottla.client.core.consumer.share_session import Acknowledgement
from ottla.protocol.config_exception import ConfigException

_ABOUT: Final = (
    "This tool helps to read data from Kafka topics using share groups and outputs it to standard output."
)
_ANY: Final = ("range", 0, None)
_DEFINITIONS: Final[dict[str, Definition]] = {
    "client.rack": ("STRING", "", None),
    "fetch.max.bytes": ("INT", "52428800", _ANY),
    "fetch.max.wait.ms": ("INT", "500", _ANY),
    "fetch.min.bytes": ("INT", "1", _ANY),
    "max.poll.records": ("INT", "500", ("range", 1, None)),
    "share.acquire.mode": (
        "STRING",
        "BATCH_OPTIMIZED",
        ("one of, in any case", ("BATCH_OPTIMIZED", "RECORD_LIMIT")),
    ),
}
_UNSUPPORTED: Final = (
    "auto.offset.reset",
    "enable.auto.commit",
    "group.instance.id",
    "isolation.level",
    "partition.assignment.strategy",
    "interceptor.classes",
    "session.timeout.ms",
    "heartbeat.interval.ms",
    "group.protocol",
    "group.remote.assignor",
)
"""Properties of other consumers that a share consumer refuses."""


class ShareConsumerOptions(ConsoleConsumerOptions):
    """The parsed command line of the console share consumer."""

    def __init__(self, arguments: list[str]) -> None:
        super().__init__(Usage(__file__), arguments, _ABOUT)
        options, usage = self._options, self._usage
        if not options.has("topic"):
            usage.end("--topic is a required argument")
        usage.require(options, "bootstrap-server")
        if options.has("reject") and options.has("release"):
            usage.end("At most one of --reject and --release may be specified.")
        from_file, given = self._given_properties("consumer-config")
        group = self._group(from_file, given, old_config="consumer-config") or "console-share-consumer"
        self.properties = from_file | given | {"bootstrap.servers": self.bootstrap, "group.id": group}
        self.formatter = self._formatter()

    @property
    def timeout_ms(self) -> int | None:
        """How long to wait for a record, or None for no limit. Raises OptionFailure."""
        return self._timeout_ms()

    @property
    def acknowledgement(self) -> Acknowledgement:
        """What becomes of printed records."""
        if self._options.has("reject"):
            return Acknowledgement.REJECT
        return Acknowledgement.RELEASE if self._options.has("release") else Acknowledgement.ACCEPT

    @property
    def rejects_errors(self) -> bool:
        """Whether to reject a record that can't be printed, instead of ending the tool."""
        return self._options.has("reject-message-on-error")


def share_consumer_arguments(given: dict[str, str], client_id: str) -> dict[str, Any]:
    """Return the keyword arguments for a share consumer. Raises ConfigException."""
    unsupported = [name for name in _UNSUPPORTED if name in given]
    if unsupported:
        raise ConfigException(f"{', '.join(unsupported)} cannot be set when using a share group.")
    properties = ClientProperties(given, _DEFINITIONS)
    return properties.arguments(client_id, properties.names) | {
        "group_id": given["group.id"],
        "share_acquire_mode": properties["share.acquire.mode"].lower(),
    }
