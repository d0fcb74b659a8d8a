"""`ottla explain`: explain why a group stalls or a partition lacks replicas."""

import re
from collections.abc import Awaitable, Callable, Sequence
from typing import Any, Final

import click

from ottla.cli.toolkit.cluster_access import TargetCluster, cluster_options
from ottla.cli.toolkit.default_group import DefaultGroup
from ottla.cli.toolkit.name_completion import complete_groups, complete_partitions, complete_topics
from ottla.cli.toolkit.output import SEVERITY_STYLES, Screen, styled, wrapped
from ottla.cli.toolkit.overview import Overview, view_options
from ottla.client.connecting.cluster import Cluster
from ottla.ottla_command import ottla_command
from ottla.overview.explanations.explanation import Explanation
from ottla.overview.explanations.questions import explain_cluster, explain_group, explain_topic
from ottla.overview.findings import Severity

_SHOWN_MAX: Final = 20


@click.group(cls=DefaultGroup)
def command() -> None:
    """Explain what is wrong, with the evidence and the next command. It changes nothing.

    While a group has a lag, the command watches it for up to six seconds. Write a name that begins with a
    dash last, after --. The exit code is 3 if clients are stopped or at risk, and 1 if no broker responds.
    """


@command.command("cluster")
@cluster_options()
@view_options
def whole_cluster(target: TargetCluster, **view: Any) -> int:
    """Explain all problems (the default)."""
    return _show(target, explain_cluster, view)


@command.command()
@cluster_options("GROUP", complete_groups)
@view_options
def group(target: TargetCluster, name: str, **view: Any) -> int:
    """Explain why a group rebalanced or does not advance."""
    return _show(target, lambda cluster: explain_group(cluster, name), view)


@command.command()
@cluster_options("TOPIC", complete_topics)
@view_options
def topic(target: TargetCluster, name: str, **view: Any) -> int:
    """Explain why partitions lack replicas or block consumers."""
    return _show(target, lambda cluster: explain_topic(cluster, name), view)


@command.command()
@cluster_options("TOPIC-NUMBER", complete_partitions)
@view_options
def partition(target: TargetCluster, name: str, **view: Any) -> int:
    """Explain why one partition lacks replicas or blocks consumers."""
    parts = re.fullmatch(r"(.+)[-:](\d{1,9})", name)
    if parts is None:
        raise click.UsageError(f"A partition is written as TOPIC-NUMBER, such as {name}-0.")
    return _show(target, lambda cluster: explain_topic(cluster, parts[1], int(parts[2])), view)


def _show(
    target: TargetCluster, explain: Callable[[Cluster], Awaitable[list[Explanation]]], view: dict[str, Any]
) -> int:
    async def fetch(cluster: Cluster) -> list[Explanation]:
        return [_with_config(explanation, target.command_config) for explanation in await explain(cluster)]

    return Overview(screen, as_json, _has_problems).show_cluster(target, fetch, **view)


def _with_config(explanation: Explanation, config: str | None) -> Explanation:
    """Add `--command-config` to the suggested commands, before any subcommand."""
    if config is None:
        return explanation

    def completed(words: tuple[str, ...]) -> tuple[str, ...]:
        at = words.index("--bootstrap-server") if "--bootstrap-server" in words else len(words)
        return (*words[:at], "--command-config", config, *words[at:]) if words else words

    suggestions = tuple(
        suggestion._replace(command=completed(suggestion.command)) for suggestion in explanation.suggestions
    )
    return explanation._replace(suggestions=suggestions)


def _has_problems(explanations: Sequence[Explanation]) -> bool:
    return any(explanation.severity in (Severity.BAD, Severity.RISKY) for explanation in explanations)


def screen(explanations: Sequence[Explanation]) -> Screen:
    if not explanations:
        return ["Nothing is wrong with the partitions, groups and transactions that you may see."]
    lines = [line for explanation in explanations[:_SHOWN_MAX] for line in (*_lines(explanation), "")]
    if len(explanations) > _SHOWN_MAX:
        return [
            *lines,
            f"{len(explanations) - _SHOWN_MAX} more explanations are left out. --json prints all.",
        ]
    return lines[:-1]


def _lines(explanation: Explanation) -> Screen:
    style = f"bold {SEVERITY_STYLES[explanation.severity]}"
    lines: Screen = [styled(line, style) for line in wrapped(explanation.question, "")]
    lines += [*wrapped(explanation.answer, "  "), styled("  Evidence:", "dim")]
    for fact in explanation.evidence:
        lines += wrapped(fact, "    - ")
    lines.append(styled("  Next:", "dim"))
    for text, command in explanation.suggestions:
        lines += wrapped(text, "    - ")
        if command:
            lines.append(styled(f"        {ottla_command(*command)}", "bold"))
    return lines


def as_json(explanations: Sequence[Explanation]) -> Any:
    return [
        {
            "cause": explanation.cause,
            "severity": "ok" if explanation.severity is None else explanation.severity.name.lower(),
            "question": explanation.question,
            "answer": explanation.answer,
            "evidence": explanation.evidence,
            "next": [
                {"text": text, "command": ottla_command(*command) if command else None}
                for text, command in explanation.suggestions
            ],
        }
        for explanation in explanations
    ]
