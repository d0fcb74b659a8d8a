"""Formats explanations as text or JSON for `ottla status`."""

from collections.abc import Sequence
from typing import Any, Final

from ottla.cli.targets.hints import hint_command, with_config
from ottla.cli.terminal.output import SEVERITY_STYLES, Screen, styled, wrap_paragraph
from ottla.ottla_command import ottla_command
from ottla.overview.explanations.explanation import Explanation

_SHOWN_MAX: Final = 20


def screen(explanations: Sequence[Explanation], config: str | None = None) -> Screen:
    """Format the first few explanations, adding `--command-config CONFIG` to suggested commands."""
    lines: Screen = []
    for explanation in explanations[:_SHOWN_MAX]:
        lines += ["", *_lines(explanation, config)]
    if len(explanations) > _SHOWN_MAX:
        lines += [
            "",
            f"{len(explanations) - _SHOWN_MAX} more explanations are not shown. --json prints them all.",
        ]
    return lines


def _lines(explanation: Explanation, config: str | None) -> Screen:
    style = f"bold {SEVERITY_STYLES[explanation.severity]}"
    lines: Screen = [styled(line, style) for line in wrap_paragraph(explanation.question, "")]
    lines += [*wrap_paragraph(explanation.answer, "  "), styled("  Evidence:", "dim")]
    for fact in explanation.evidence:
        lines += wrap_paragraph(fact, "    - ")
    lines.append(styled("  Next:", "dim"))
    for text, command, _ in explanation.suggestions:
        lines += wrap_paragraph(text, "    - ")
        if command:
            lines.append(styled(f"        {hint_command(*with_config(command, config))}", "bold"))
    return lines


def as_json(explanations: Sequence[Explanation], config: str | None) -> Any:
    return [
        {
            "cause": explanation.cause,
            "severity": "ok" if explanation.severity is None else explanation.severity.name.lower(),
            "question": explanation.question,
            "answer": explanation.answer,
            "evidence": explanation.evidence,
            "nextSteps": [
                {"text": text, "command": ottla_command(*with_config(command, config)) if command else None}
                for text, command, _ in explanation.suggestions
            ],
        }
        for explanation in explanations
    ]
