"""Generate a snapshot of the names that scripts rely on, so that a test catches any that is renamed."""

import ast
import re
from collections.abc import Iterable, Iterator, Mapping
from functools import cache
from importlib import import_module
from pathlib import Path
from typing import Final, get_args, get_type_hints

import click

from ottla.cli.catalogue import HIDDEN_COMMANDS, OWN_MODULES
from ottla.client import Health, TopicPartition, WaitingRecord
from ottla.client.dead_letters.states import State
from ottla.console.routes import all_pages
from ottla.operations.apply.change import PlannedChange
from ottla.overview.cluster.state import Condition
from ottla.overview.cluster.stopping import StopBlocker
from ottla.overview.findings import Severity
from ottla.overview.readers import ResendStatus
from ottla.overview.records.decoding.decoding import Format
from ottla.server.requests.audited_changes import AuditedChange
from ottla.streams import Version

_ROOT: Final = Path(__file__).parents[2]
_SNAPSHOT: Final = """\
# Stable names

`make docs` writes this snapshot of the names that scripts, dashboards and alert rules rely on. A change may
add names. Remove one only if it has become meaningless, with an upgrade step in `CHANGELOG.md`.

## JSON fields

{fields}

## JSON values

{values}

## Metrics and alerts

{monitoring}

## Audit entries

{audit}

## URLs

{urls}

## Subcommands

{subcommands}

## Options

Each row lists a command's options, including those of its subcommands.

{options}
"""
JSON_OF_COMMANDS: Final = {
    "acls": "cli/commands/acls/subcommands.py cli/terminal/acl_display.py cli/workflows/confirmation.py",
    "apply": "cli/terminal/changes.py",
    "backup": "cli/commands/backup.py",
    "connect": "cli/commands/connect/confirm_offsets.py cli/commands/connect/snapshot.py "
    "cli/terminal/changes.py",
    "dead-letters": "cli/commands/dead_letters.py",
    "groups": "cli/commands/groups/*.py cli/workflows/waits.py cli/workflows/confirmation.py",
    "may-stop": "cli/commands/may_stop.py",
    "produce": "cli/commands/produce.py",
    "rebalance decommission": "cli/workflows/move_command.py cli/terminal/plan_display.py",
    "restore": "cli/commands/restore.py cli/recovery/node_restore.py",
    "schemas": "cli/commands/schemas/*.py",
    "standby": "cli/commands/standby.py cli/recovery/node_restore.py",
    "status": "cli/commands/status/*.py",
    "tail": "overview/records/export.py",
    "topics": "cli/commands/topics/*.py",
    "transactions": "cli/commands/transactions.py",
    "users": "cli/commands/users.py cli/terminal/acl_display.py cli/workflows/confirmation.py",
}
"""For each command, the files whose functions build its JSON output as dictionary literals."""
_JSON_OF_SERVICES: Final = {
    "Connect: `/ottla/overview`": "connect/rest/overview.py",
    "Streams: queries": "streams/queries/results.py",
    "HTTP errors": "web/messages.py",
}
_NOT_PRINTED: Final = {"bootstrap_servers", "properties", "origin", "ranges"}
"""Dictionary keys that commands pass to clients or the audit trail, and never print."""
_METRICS: Final = "server/node/monitoring/*.py */*/metrics.py cli/recovery/standby.py"
_ACTION: Final = (
    r"login|logout|(acl|change|connector|consumer|dead-letters|group|login|messages|topic|transaction|user)"
    r"\.(?!html|class)[a-z]+"
)
_Rows = Mapping[str, Iterable[str]]


def stable_names_snapshot() -> str:
    """Return the text of tests/tools/stable_names.md."""
    alerts = re.findall(r"alert: (\w+)", (_ROOT / "deploy/monitoring/alerts.yml").read_text(encoding="utf-8"))
    return _SNAPSHOT.format(
        fields=_table("Output", _fields()),
        values=_table("Field", _values()),
        monitoring=_table("Kind", {"Metrics": _strings(_METRICS, r"ottla_\w+"), "Alerts": alerts}),
        audit=_table("Kind", _audit()),
        urls=_table("Service", _urls()),
        subcommands=_table("Command", _visible_subcommands()),
        options=_table("Command", {f"`{name}`": found for name, found in options().items() if found}),
    )


def options() -> dict[str, set[str]]:
    """Return the options of each of Ottla's own commands."""
    return {name: set(_options(command)) for name, command in _commands().items()}


def _commands() -> dict[str, click.Command]:
    names = sorted(OWN_MODULES.keys() - HIDDEN_COMMANDS)
    return {name: import_module(OWN_MODULES[name]).command for name in names}


def _visible_subcommands() -> _Rows:
    return {
        f"`{name}`": [each for each, subcommand in found.items() if not subcommand.hidden]
        for name, command in _commands().items()
        if (found := _subcommands(command))
    }


def _subcommands(command: click.Command) -> dict[str, click.Command]:
    if not isinstance(command, click.Group):
        return {}

    context = click.Context(command)
    names = command.list_commands(context)
    return {name: subcommand for name in names if (subcommand := command.get_command(context, name))}


def _options(command: click.Command) -> Iterator[str]:
    for parameter in command.params:
        if isinstance(parameter, click.Option) and not parameter.hidden:
            yield from parameter.opts + parameter.secondary_opts
    for subcommand in _subcommands(command).values():
        yield from _options(subcommand)


def _fields() -> _Rows:
    rows = {_code(names.split()): _keys(files) - _NOT_PRINTED for names, files in JSON_OF_COMMANDS.items()}
    suffixes = _keys(JSON_OF_COMMANDS["tail"], r"[A-Z]\w+")
    rows["`tail`"] |= {part + suffix for part in ("key", "value") for suffix in ("", *suffixes)}
    rows["`connect`"] |= _strings("cli/commands/connect/show.py", "records_per_second")

    rows |= {title: _keys(files) for title, files in _JSON_OF_SERVICES.items()}
    rows["Connect: `/ottla/overview`"] |= {*WaitingRecord._fields, *TopicPartition._fields}
    rows["Streams: queries"] |= {*Version._fields}

    logging = "server/node/system/logging.py"
    rows["`--log-format json`"] = _keys(logging) | _strings(logging, "values|exception")
    return rows


def _values() -> _Rows:
    return {
        "`severity`": ["ok", *(severity.name.lower() for severity in Severity)],
        "`state` of a node": get_args(Condition),
        "`state` of a dead letter": State,
        "`state` of reprocessing": _choices(ResendStatus, "state"),
        # "permission" is reported as an error.
        "`cause` in `may-stop`": {*_choices(StopBlocker, "cause")} - {"permission"},
        "`action` in `apply`": _choices(PlannedChange, "action"),
        "`status` of a change": _strings("cli/workflows/move_command.py", "planned|cancelled|done"),
        "`keyFormat`, `valueFormat`": get_args(Format),
        "Application health": _choices(Health, "status"),
    }


def _audit() -> _Rows:
    console = "console/pages/*.py console/routes.py console/access/audit.py"
    verbs = _strings("console/pages/connectors.py", "pause|resume|restart|snapshot|dismiss")
    details = {
        keyword.arg
        for call in _nodes(console)
        if isinstance(call, ast.Call) and isinstance(call.func, ast.Attribute) and call.func.attr == "audit"
        for keyword in call.keywords
        if keyword.arg
    }

    of_nodes = "server/requests/audit_log.py"
    return {
        "Actions": _strings(console, _ACTION) | {f"connector.{verb}" for verb in verbs},
        "Action fields": {"sub", *details} | _keys("overview/audit.py cli/workflows/audit.py web/audit.py"),
        "Events": _strings(of_nodes, "login|failed login|allowed|denied|changed|omitted"),
        "Event fields": _keys(of_nodes) | {*AuditedChange._fields},
    }


def _urls() -> _Rows:
    probes = "server/node/monitoring/endpoint.py client/diagnostics/status_port.py"
    of_connect = _strings("connect/rest/server.py", r"[A-Z]+ /(ottla/.+|metrics)")
    return {
        "Nodes, consumers": _strings(probes, "/.+"),
        "Standby": _strings("cli/recovery/standby.py", "/.+"),
        "Streams": _strings("streams/queries/server.py", "/.+"),
        "Connect": of_connect,
        "Registry": _strings("registry/rest/routes.py", "/metrics"),
        "Console": [page.path for page in all_pages() if page.method == "GET"],
    }


def _choices(class_: type, field: str) -> tuple[str, ...]:
    return get_args(get_type_hints(class_)[field])


@cache
def _nodes(files: str) -> list[ast.AST]:
    """Return all AST nodes in the package files that match these space-separated glob patterns."""
    paths = [path for pattern in files.split() for path in (_ROOT / "src/ottla").glob(pattern)]
    return [node for path in paths for node in ast.walk(ast.parse(path.read_bytes()))]


def _strings(files: str, pattern: str) -> set[str]:
    return _matching(_nodes(files), pattern)


def _keys(files: str, pattern: str = r"[a-z]\w+") -> set[str]:
    """Return the keys of all dictionary literals inside functions in these files."""
    functions = (node for node in _nodes(files) if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef))
    literals = (node for function in functions for node in ast.walk(function) if isinstance(node, ast.Dict))
    return _matching((key for literal in literals for key in literal.keys), pattern)


def _matching(nodes: Iterable[ast.AST | None], pattern: str) -> set[str]:
    values = (node.value for node in nodes if isinstance(node, ast.Constant))
    return {value for value in values if isinstance(value, str) and re.fullmatch(pattern, value)}


def _table(title: str, rows: _Rows) -> str:
    lines = (f"| {subject} | {_code(names)} |" for subject, names in rows.items())
    return "\n".join([f"| {title} | Names |", "|---|---|", *lines])


def _code(names: Iterable[str]) -> str:
    return ", ".join(f"`{name}`" for name in sorted(set(names)))
