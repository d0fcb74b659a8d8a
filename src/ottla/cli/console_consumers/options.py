"""Command-line handling that is common to both console consumers."""

import sys
from collections.abc import Mapping

from ottla.cli.clients.client_properties import key_values, read_properties
from ottla.cli.console_consumers.formatters import DEFAULT_FORMATTER, Formatter, formatter
from ottla.cli.java.exceptions import JavaException
from ottla.cli.java.joptsimple import Usage
from ottla.java.hash_order import hash_order


class ConsoleConsumerOptions:
    """A parsed command line. Invalid input exits or raises JavaException, just as in Kafka's tools."""

    def __init__(self, usage: Usage, arguments: list[str], about: str) -> None:
        self._usage = usage
        self._options = usage.parse_or_exit(arguments)
        usage.maybe_print_help_or_version(self._options, arguments, about)

    @property
    def topic(self) -> str | None:
        return self._options.text("topic")

    @property
    def bootstrap(self) -> str:
        return self._options.text("bootstrap-server") or ""

    @property
    def max_messages(self) -> int:
        """The number of records to read, or -1 for no limit. Raises OptionFailure if invalid."""
        number = self._options.number("max-messages")
        return -1 if number is None else number

    def _timeout_ms(self) -> int | None:
        """Return how long to wait for a record, or None to wait forever. Raises OptionFailure if invalid."""
        timeout = self._options.number("timeout-ms")
        return None if timeout is None or timeout < 0 else timeout

    @property
    def prints_events(self) -> bool:
        return self._options.has("enable-systest-events")

    def _given_properties(self, old_config: str) -> tuple[dict[str, str], dict[str, str]]:
        """Return the properties from the configuration file, and the properties from the command line.

        `old_config` is the deprecated alias for `--command-config`.
        """
        names = (("command-property", "consumer-property"), ("command-config", old_config))
        for new, old in names:
            if self._options.has(old) and self._options.has(new):
                self._usage.end(f"Options --{old} and --{new} cannot be specified together.")
        for new, old in names:
            if self._options.has(old):
                _warn_deprecated(old, new)

        config = self._text("command-config", old_config)
        from_file = {} if config is None else read_properties(config)
        return from_file, key_values(self._texts("command-property", "consumer-property"))

    def _group(self, *properties: Mapping[str, str], old_config: str) -> str | None:
        """Return the group id, or None if there isn't one.

        Exits if any two sources (`--group` and each of the `properties`) name different groups.
        """
        named = [self._options.text("group"), *(source.get("group.id") for source in properties)]
        groups = list(dict.fromkeys(name for name in named if name is not None))
        if len(groups) > 1:
            listed = ", ".join(f"'{group}'" for group in hash_order(groups))
            self._usage.end(
                "The group ids provided in different places (directly using '--group', via "
                f"'--consumer-property', or via '--{old_config}') do not match. Detected group ids: {listed}"
            )
        return groups[0] if groups else None

    def _formatter(self) -> Formatter:
        options = self._options
        class_name = self._options.text("formatter") or DEFAULT_FORMATTER
        if options.has("formatter-property") and options.has("property"):
            self._usage.end("Options --property and --formatter-property cannot be specified together.")
        if options.has("property"):
            _warn_deprecated("property", "formatter-property")

        config = options.text("formatter-config")
        try:
            properties = {} if config is None else read_properties(config)
        except JavaException as failure:
            self._usage.end(str(failure))
        for name in ("key", "value"):
            class_given = options.text(f"{name}-deserializer")
            if class_given:
                properties[f"{name}.deserializer"] = class_given
        properties |= key_values(self._texts("formatter-property", "property"))

        try:
            found = formatter(class_name, properties)
        except JavaException as failure:
            self._usage.end(str(failure))
        if found is None:
            self._usage.end(class_name)
        return found

    def _text(self, new: str, old: str) -> str | None:
        return self._options.text(old if self._options.has(old) else new)

    def _texts(self, new: str, old: str) -> list[str]:
        return self._options.texts(old if self._options.has(old) else new)


def _warn_deprecated(old: str, new: str) -> None:
    sys.stdout.write(
        f"Option --{old} is deprecated and will be removed in a future version. Use --{new} instead.\n"
    )
