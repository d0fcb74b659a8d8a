"""Formats the commands that messages suggest, without repeating what `OTTLA_COMMAND_CONFIG` provides."""

import os
from collections.abc import Sequence

import click

from ottla.cli.catalogue import OWN_MODULES, resolve_alias
from ottla.cli.targets.addresses import (
    BROKERS,
    CONNECT,
    DEFAULT_FILE_VARIABLE,
    Service,
    TargetCluster,
    addresses_in,
    read_default_file,
)
from ottla.cli.terminal.output import format_suggestion
from ottla.ottla_command import ottla_command
from ottla.overview.findings import Suggestion


def hint_command(*words: str) -> str:
    """Return the shortest `ottla` command line that has the same effect as `words` in this shell."""
    return ottla_command(*_without_defaults(words))


def cluster_command(target: TargetCluster, *words: str) -> str:
    """Return an `ottla` command line that uses the target's cluster and credentials."""
    config = () if target.command_config is None else ("--command-config", target.command_config)
    return hint_command(*words, BROKERS.flag, target.bootstrap, *config)


def format_hint(suggestion: Suggestion | None, separator: str = " ") -> str:
    """Like `format_suggestion`, but shorten the command as `hint_command` does."""
    shortened = suggestion and suggestion._replace(command=_without_defaults(suggestion.command))
    return format_suggestion(shortened, separator)


def with_config(words: tuple[str, ...], config: str | None) -> tuple[str, ...]:
    """Add `--command-config` to a suggested command, before any Kafka tool subcommand.

    Kafka's tools need the option even for the default file, because they ignore `OTTLA_COMMAND_CONFIG`.
    """
    if config is None:
        return words
    position = words.index("--bootstrap-server") if "--bootstrap-server" in words else len(words)
    return (*words[:position], "--command-config", config, *words[position:])


def _without_defaults(words: Sequence[str]) -> tuple[str, ...]:
    """Remove the default file and its addresses from the arguments of a command that reads that file."""
    path = os.environ.get(DEFAULT_FILE_VARIABLE)
    if not path or not words or resolve_alias(list(words))[0] not in OWN_MODULES:
        return tuple(words)
    try:
        properties = read_default_file(path)
    except click.ClickException:  # the running command was given another file
        return tuple(words)

    def is_provided(service: Service, address: str) -> bool:
        return set() < addresses_in(address) <= addresses_in(properties.get(service.key, ""))

    end = words.index("--") if "--" in words else len(words)
    kept = list(words[:end])
    if _pop_value(kept, "--command-config") not in (None, path):
        return tuple(words)

    for service in (BROKERS, CONNECT):
        address = _pop_value(kept, service.flag)
        if address is None and service is BROKERS and is_provided(BROKERS, kept[-1]):
            kept.pop()
        elif address is not None and not is_provided(service, address):
            return tuple(words)
    return (*kept, *words[end:])


def _pop_value(words: list[str], option: str) -> str | None:
    """Remove an option from `words`, and return its value."""
    if option not in words[:-1]:
        return None
    position = words.index(option)
    del words[position]
    return words.pop(position)
