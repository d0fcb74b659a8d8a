"""Options and prompts that are shared by several commands."""

import signal
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import reduce
from typing import Any

import click

Callback = Callable[..., Any]
Decorator = Callable[[Callback], Callback]


class ConnectionOption(click.Option):
    """An option for an address or for credentials. The help lists these after a command's own options."""


def combined(*decorators: Decorator) -> Decorator:
    """Combine several option decorators into one, keeping the options in the given order."""
    return lambda callback: reduce(lambda inner, decorate: decorate(inner), reversed(decorators), callback)


def pairs_option(*names: str, help: str) -> Decorator:  # noqa: A002
    """Create a repeatable KEY=VALUE option, which the command receives as a list of pairs."""

    def split(_: click.Context, __: click.Parameter, pairs: tuple[str, ...]) -> list[tuple[str, str]]:
        if invalid := [pair for pair in pairs if "=" not in pair]:
            raise click.BadParameter(f"{invalid[0]!r} is not KEY=VALUE.")
        return [pair.partition("=")[::2] for pair in pairs]

    return click.option(
        *names, multiple=True, metavar="KEY=VALUE", callback=split, help=f"{help} Repeatable."
    )


def filter_option(*names: str, default: str | None = None, **attributes: Any) -> Decorator:
    """Create a single-valued option that rejects repetition, where click would keep only the last value."""

    def only_value(_: click.Context, option: click.Parameter, values: tuple[object, ...]) -> object:
        if len(values) > 1:
            raise click.UsageError(
                f"{max(option.opts, key=len)} takes a single value. Run the command once for each value."
            )
        return values[0] if values else default

    return click.option(*names, multiple=True, callback=only_value, **attributes)


def node_id_of(argument: str) -> int:
    """Parse the ID argument as a node id."""
    if not argument.isdecimal():
        raise click.UsageError(f"ID must be the node.id of a node, such as 4, not {argument!r}.")
    return int(argument)


def confirm(question: str) -> None:
    """Ask for confirmation, and abort the command unless the user agrees."""
    if not sys.stdin.isatty():
        raise click.ClickException("Nothing was changed. Without a terminal, add --yes.")
    with interruptible_prompt():
        click.confirm(question, abort=True)


@contextmanager
def interruptible_prompt() -> Iterator[None]:
    """Let Ctrl-C interrupt a prompt, which asyncio's signal handler would otherwise prevent."""
    handler = signal.signal(signal.SIGINT, signal.default_int_handler)
    try:
        yield
    finally:
        signal.signal(signal.SIGINT, handler)


def reject_json_with_prompt(*, as_json: bool, **waivers: bool) -> None:
    """Reject `--json` unless it is combined with a flag that skips the confirmation, such as `--yes`."""
    if as_json and not any(waivers.values()):
        flags = " or ".join(f"--{name.replace('_', '-')}" for name in waivers)
        raise click.UsageError(f"--json can't ask for confirmation. Add {flags}.")


FILE = click.Path(readable=False)
"""A parameter type with shell completion for paths. Errors are left to the code that opens the file."""
_CONFIG_HELP = "Client properties: addresses, TLS and SASL."
config_option = click.option(
    "--command-config",
    cls=ConnectionOption,
    type=FILE,
    metavar="FILE",
    help=f"{_CONFIG_HELP} Default: $OTTLA_COMMAND_CONFIG.",
)
explicit_config_option = click.option(
    "--command-config", cls=ConnectionOption, type=FILE, metavar="FILE", help=_CONFIG_HELP
)
"""The variant of `config_option` for services and health checks, which ignore `OTTLA_COMMAND_CONFIG`."""
json_option = click.option("--json", "as_json", is_flag=True, help="Print JSON.")
override_option = pairs_option("--override", "overrides", help="Set a property, overriding FILE.")
yes_option = click.option("--yes", is_flag=True, help="Do not ask for confirmation.")
