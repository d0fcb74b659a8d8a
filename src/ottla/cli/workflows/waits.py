"""Reports the records that readers are blocked on."""

from collections.abc import Iterable
from typing import Any

from ottla.cli.targets.cluster_access import TargetCluster
from ottla.cli.targets.hints import hint_command
from ottla.cli.terminal.output import SEVERITY_STYLES, Screen, styled, wrap_paragraph
from ottla.client.dead_letters.reader_entries import WaitReport
from ottla.overview.readers import wait_finding


def describe_waits(reports: Iterable[WaitReport], target: TargetCluster) -> Screen:
    """Describe each blocked record in a paragraph, along with the command that skips it."""
    config = ("--command-config", target.command_config) if target.command_config else ()
    lines: Screen = []
    for report in reports:
        severity, what, suggestion = wait_finding(report, target.bootstrap)
        assert suggestion is not None, "each wait has a remedy"
        lines += ["", *(styled(line, SEVERITY_STYLES[severity]) for line in wrap_paragraph(what, ""))]
        lines += wrap_paragraph(suggestion.text, "  ")
        if suggestion.command:
            lines.append(styled(f"    {hint_command(*suggestion.command, *config)}", "bold"))
    return lines


def wait_json(report: WaitReport) -> dict[str, Any]:
    record = report.record
    return {
        "consumer": report.reader,
        "topic": record.partition.topic,
        "partition": record.partition.partition,
        "offset": record.offset,
        "sinceMs": record.since_ms,
        "errorClass": record.error_class or None,
        "stallsPartition": record.stalls_partition,
    }
