"""Converts the console consumer's command line into consumer properties."""

import re
import sys

from ottla.cli.console_consumers.options import ConsoleConsumerOptions
from ottla.cli.java.exceptions import ToolExit
from ottla.cli.java.joptsimple import Usage
from ottla.client.core.consumer.settings import EARLIEST, LATEST
from ottla.host.ports import Entropy

_OFFSET = re.compile(r"[+-]?[0-9]+")
_LONG_MAX = 2**63 - 1


class ConsumerOptions(ConsoleConsumerOptions):
    """The console consumer's parsed command line."""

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
        options = self._options
        usage = self._usage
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
            # The group's name is random and will never be reused, so there is no point in committing offsets.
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
            raise ToolExit(1)

    def _offset(self) -> int:
        """Return where to start for `--partition`: an offset, or a special ListOffsets timestamp."""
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
