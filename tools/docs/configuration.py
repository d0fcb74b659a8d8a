"""Generate docs/server/configuration.md from the broker's settings tables."""

from collections.abc import Collection, Iterable, Iterator, Mapping
from pathlib import Path
from typing import Final, NamedTuple

import click

from ottla.cli.commands import start
from ottla.server.config import support
from ottla.server.config.broker_configs import ALTERED_AT_A_RESTART
from ottla.server.config.definitions import (
    AUTHORIZER,
    BROKER,
    CLIENT_METRICS,
    DYNAMIC_BROKER,
    GROUP,
    KAFKA_SERIES,
    OWN_BROKER,
    TOPIC,
    ConfigKey,
    Definitions,
)
from ottla.server.config.descriptions import descriptions
from ottla.server.config.support import Reasons
from ottla.server.node.configuration.files import environment_properties
from ottla.server.node.first_start.quick_start import Ports, single_node_properties

_HERE: Final = Path(__file__).parent
_VARIABLES: Final = ("KAFKA_LOG_RETENTION_MS", "KAFKA_NODE_ID", "KAFKA_MY__OWN_KEY", "KAFKA_MY___OWN_KEY")


class Kind(NamedTuple):
    """The settings for one resource type, and which of them Ottla supports."""

    title: str
    definitions: Definitions
    supported: Collection[str]
    descriptions: Mapping[str, str]
    unsupported: Reasons
    ignored: Reasons


def configuration_page() -> str:
    """Return the text of docs/server/configuration.md."""
    return _head() + "\n".join(line for kind in _kinds() for line in _section(kind)) + "\n"


def _kinds() -> tuple[Kind, ...]:
    described = descriptions()
    return (
        Kind(
            "Brokers",
            BROKER,
            support.BROKER_SUPPORTED,
            described["broker"],
            support.BROKER_UNSUPPORTED,
            support.BROKER_IGNORED,
        ),
        Kind("Ottla-specific settings", OWN_BROKER, OWN_BROKER.names(), described["own"], {}, {}),
        Kind("Brokers with an authorizer", AUTHORIZER, AUTHORIZER.names(), described["authorizer"], {}, {}),
        Kind(
            "Dynamic-only broker settings",
            DYNAMIC_BROKER,
            support.DYNAMIC_SUPPORTED,
            described["dynamic"],
            {},
            {},
        ),
        Kind(
            "Topics",
            TOPIC,
            support.TOPIC_SUPPORTED,
            described["topic"],
            {},
            {},
        ),
        Kind("Groups", GROUP, support.GROUP_SUPPORTED, described["group"], {}, support.GROUP_IGNORED),
        Kind("Client metrics", CLIENT_METRICS, (), {}, {}, support.CLIENT_METRICS_IGNORED),
    )


def _head() -> str:
    quick_start = single_node_properties("/path/to/data", Ports(9092, 9093))
    names_by_variable = {name: next(iter(environment_properties({name: ""}))) for name in _VARIABLES}
    template = (_HERE / "configuration.head.md").read_text(encoding="utf-8")
    return template.format(
        kafka_series=KAFKA_SERIES,
        usage=click.Context(
            start.command,
            info_name="bin/ottla start",
            terminal_width=110,
            show_default=True,
            help_option_names=["-h", "--help"],
        ).get_help(),
        quick_start="\n".join(f"{name}={value}" for name, value in quick_start.items()),
        variables="\n".join(f"| `{variable}` | `{name}` |" for variable, name in names_by_variable.items()),
    )


def _section(kind: Kind) -> Iterator[str]:
    yield f"\n## {kind.title}"
    if kind.supported:
        yield from _table(kind, "Supported", ("What it sets",), _supported(kind))
    for title, reasons in (("Not supported yet", kind.unsupported), ("Ignored", kind.ignored)):
        if reasons:
            yield from _table(kind, title, ("Reason",), _with_reasons(kind, reasons))


def _supported(kind: Kind) -> Iterator[str]:
    for key in kind.supported:
        yield _row(*_properties(kind, key), kind.descriptions[key])


def _with_reasons(kind: Kind, reasons: Reasons) -> Iterator[str]:
    for reason, names in reasons.items():
        for key in names:
            yield _row(*_properties(kind, key), reason)


def _table(kind: Kind, title: str, columns: tuple[str, ...], rows: Iterable[str]) -> Iterator[str]:
    update_mode = ("Update mode",) if _has_update_mode(kind) else ()
    headings = ("Setting", "Type", "Default", *update_mode, *columns)
    yield from ("", f"### {title}", "", _row(*headings), "|---" * len(headings) + "|", *sorted(rows))


def _row(*cells: str) -> str:
    return f"| {' | '.join(cells)} |"


def _properties(kind: Kind, name: str) -> Iterator[str]:
    key = kind.definitions[name]
    yield from (f"`{name}`", key.type.lower(), _default(key))
    if _has_update_mode(kind):
        yield "read-only" if name in ALTERED_AT_A_RESTART else key.update_mode


def _has_update_mode(kind: Kind) -> bool:
    return kind.definitions in (BROKER, OWN_BROKER, AUTHORIZER, DYNAMIC_BROKER)


def _default(key: ConfigKey) -> str:
    if key.is_required:
        return "required"
    return {None: "none", "": "empty"}.get(key.default, f"`{key.default}`")
