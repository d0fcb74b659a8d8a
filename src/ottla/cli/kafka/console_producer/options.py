"""Converts the console producer's command line into producer properties."""

import sys

from ottla.cli.clients.client_properties import ClientProperties, key_values, read_properties
from ottla.cli.clients.producer_properties import producer_properties
from ottla.cli.java.joptsimple import Usage
from ottla.cli.tool_formats.bootstrap_list import bootstrap_error

_LINE_READER = "org.apache.kafka.tools.LineMessageReader"
_MERGED = (
    ("linger.ms", "timeout", "1000"),
    ("acks", "request-required-acks", "-1"),
    ("request.timeout.ms", "request-timeout-ms", "1500"),
    ("retries", "message-send-max-retries", "3"),
    ("retry.backoff.ms", "retry-backoff-ms", "100"),
    ("send.buffer.bytes", "socket-buffer-size", "102400"),
    ("buffer.memory", "max-memory-bytes", "33554432"),
    ("batch.size", "batch-size", "16384"),
    ("batch.size", "max-partition-memory-bytes", "16384"),
    ("metadata.max.age.ms", "metadata-expiry-ms", "300000"),
    ("max.block.ms", "max-block-ms", "60000"),
)
"""Properties that can also be set by an option, as (property, option, default). See Kafka's
`maybeMergeOptions`."""
_RENAMED = (
    ("command-config", "producer.config"),
    ("command-property", "producer-property"),
    ("reader-property", "property"),
)


class ProducerOptions:
    """The console producer's parsed command line. Exits on the same errors as Kafka's tool."""

    def __init__(self, arguments: list[str]) -> None:
        self._usage = Usage(__file__)
        self._options = options = self._usage.parse_or_exit(arguments)
        self._usage.maybe_print_help_or_version(
            options, arguments, "This tool helps to read data from standard input and publish it to Kafka."
        )

        self._usage.require(options, "topic")
        for new, old in _RENAMED:
            if options.has(new) and options.has(old):
                self._usage.end(f"Options --{new} and --{old} cannot be specified together.")

        for new, old in (_RENAMED[1], _RENAMED[0], _RENAMED[2]):
            if options.has(old):
                _warn(f"--{old} is deprecated and will be removed in a future version. Use --{new} instead.")
        if options.has("max-partition-memory-bytes"):
            _warn(
                "--max-partition-memory-bytes is deprecated and will be removed in Apache Kafka 5.0. "
                "Use --batch-size instead."
            )

        error = bootstrap_error(self.bootstrap)
        if error is not None:
            self._usage.end(error)

    @property
    def sync(self) -> bool:
        return self._options.has("sync")

    @property
    def topic(self) -> str:
        return self._options.text("topic") or ""

    @property
    def bootstrap(self) -> str:
        return self._options.text("bootstrap-server") or ""

    @property
    def reader_class(self) -> str:
        return self._options.text("line-reader") or _LINE_READER

    @property
    def reads_lines(self) -> bool:
        return self.reader_class == _LINE_READER

    def reader_properties(self) -> dict[str, str]:
        config = self._options.text("reader-config")
        properties = {} if config is None else read_properties(config)
        return properties | key_values(self._texts("reader-property", "property"))

    def properties(self) -> ClientProperties:
        """Return the producer properties. Raises ConfigException or OptionFailure if they are invalid."""
        config = self._text("command-config", "producer.config")
        given = {} if config is None else read_properties(config)
        given |= key_values(self._texts("command-property", "producer-property"))

        given["compression.type"] = self._codec()
        given.setdefault("client.id", "console-producer")
        for name, option, default in _MERGED:
            self._merge(given, name, option, default)
        return producer_properties(given)

    def _merge(self, given: dict[str, str], name: str, option: str, default: str) -> None:
        if self._options.has(option):
            is_text = option == "request-required-acks"
            given[name] = str(self._options.text(option) if is_text else self._options.number(option))
        elif name not in given:
            given[name] = default

    def _codec(self) -> str:
        if not self._options.has("compression-codec"):
            return "none"
        return self._options.text("compression-codec") or "gzip"

    def _text(self, new: str, old: str) -> str | None:
        return self._options.text(old if self._options.has(old) else new)

    def _texts(self, new: str, old: str) -> list[str]:
        return self._options.texts(old if self._options.has(old) else new)


def _warn(text: str) -> None:
    sys.stdout.write(f"Warning: {text}\n")
