"""The `Explanation` type, and helpers for building the commands that explanations suggest."""

from collections.abc import Iterable
from typing import NamedTuple

from ottla.overview.findings import Severity, Suggestion
from ottla.overview.text import Text


class Explanation(NamedTuple):
    """The answer to an operator's question, with supporting evidence and suggested next steps."""

    cause: str
    """A stable, machine-readable name for the cause, such as `no-members`."""
    severity: Severity | None
    """How serious the problem is, or None if nothing is wrong."""
    question: Text
    answer: Text
    evidence: tuple[Text, ...]
    suggestions: tuple[Suggestion, ...]
    is_about_groups: bool = False
    counts_for_cluster: bool = False
    """Whether `severity` also applies to the cluster's status. Most problems only concern one application."""


def sort_by_severity(explanations: Iterable[Explanation]) -> list[Explanation]:
    return sorted(
        explanations,
        key=lambda explanation: len(Severity) if explanation.severity is None else explanation.severity,
    )


def command(tool: str, bootstrap: str, *arguments: object) -> tuple[str, ...]:
    """Return the arguments for an `ottla` command that connects to the cluster."""
    return tool, "--bootstrap-server", bootstrap, *map(str, arguments)


def status_command(bootstrap: str, kind: str, name: object) -> tuple[str, ...]:
    """Return the `ottla status` arguments for a group or a topic."""
    if str(name).startswith("-"):
        return "status", kind, "--bootstrap-server", bootstrap, "--", str(name)
    return "status", kind, str(name), "--bootstrap-server", bootstrap


def option(name: str, value: str) -> tuple[str, ...]:
    """Format an option for a Kafka tool, so that a value with a leading dash is not read as an option."""
    return (f"{name}={value}",) if value.startswith("-") else (name, value)
