"""Parses the console share consumer's command line."""

from typing import Final

from ottla.cli.console_consumers.options import ConsoleConsumerOptions
from ottla.cli.java.joptsimple import Usage
from ottla.client.core.consumer.share_session import Acknowledgement

_ABOUT: Final = (
    "This tool helps to read data from Kafka topics using share groups and outputs it to standard output."
)


class ShareConsumerOptions(ConsoleConsumerOptions):
    """The console share consumer's parsed command line."""

    def __init__(self, arguments: list[str]) -> None:
        super().__init__(Usage(__file__), arguments, _ABOUT)
        options = self._options
        usage = self._usage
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
        """How long to wait for a record, or None to wait forever. Raises OptionFailure if invalid."""
        return self._timeout_ms()

    @property
    def acknowledgement(self) -> Acknowledgement:
        """How printed records are acknowledged: accept, release or reject."""
        if self._options.has("reject"):
            return Acknowledgement.REJECT
        return Acknowledgement.RELEASE if self._options.has("release") else Acknowledgement.ACCEPT

    @property
    def rejects_errors(self) -> bool:
        """Whether to reject a record that can't be printed, rather than exit."""
        return self._options.has("reject-message-on-error")
