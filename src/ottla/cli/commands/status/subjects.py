"""Generators that yield a fresh report on a cluster, group or topic each time they are advanced."""

from collections.abc import AsyncIterator, Iterable, Iterator
from contextlib import contextmanager

from ottla.cli.commands.status import cluster as nodes
from ottla.cli.commands.status import connection
from ottla.cli.commands.status.report import Report
from ottla.cli.commands.topics import show as topics
from ottla.cli.terminal.output import EXIT_UNKNOWN
from ottla.client.connecting.cluster import Cluster
from ottla.client.diagnostics.diagnosis import StepResult, check_group, check_topic
from ottla.ottla_command import with_runnable_commands
from ottla.overview.brokers import FAILURES
from ottla.overview.cluster.diagnosis import diagnose
from ottla.overview.cluster.findings import topic_findings
from ottla.overview.dead_letters import DeadLetterTopics
from ottla.overview.explanations.explanation import Explanation
from ottla.overview.explanations.questions import explain_cluster, explain_group, explain_topic
from ottla.overview.explanations.replicas import blames_only_fenced_brokers
from ottla.overview.findings import Finding, NotFound, Suggestion, verdict_of
from ottla.overview.tiering.copies import RemoteCopies
from ottla.overview.topics import fetch_topics
from ottla.protocol.errors import AuthorizationFailed


async def cluster_reports(cluster: Cluster, config: str | None = None) -> AsyncIterator[Report]:
    """Yield reports on the cluster. `config` is the path of the user's client properties.

    Application problems don't affect the exit code, because rolling restarts wait for it to be 0. The
    exception is a share group whose jobs were deleted, since its workers can't report that themselves.
    """
    copies = RemoteCopies()
    letters = DeadLetterTopics(cluster)
    while True:
        state = await nodes.fetch(cluster, copies, letters)
        explanations: list[Explanation] = []
        failure = None
        is_unchecked = False
        try:
            explanations = await explain_cluster(cluster)
        except FAILURES as error:
            failure = f"Groups and transactions could not be checked: {error}"
            is_unchecked = not isinstance(error, AuthorizationFailed)

        lines = nodes.screen(state, has_other_problems=bool(explanations or failure), config=config)
        counted = [
            explanation
            for explanation in explanations
            if explanation.counts_for_cluster or explanation.cause == "transaction-hanging"
        ]
        yield Report(
            lines=[*lines, failure] if failure else lines,
            fields=nodes.as_json(state) | {"explanationsError": failure},
            explanations=explanations,
            exit_code=max(_exit_code(counted), nodes.exit_code(state), EXIT_UNKNOWN if is_unchecked else 0),
            repeats=list(filter(blames_only_fenced_brokers, explanations)) if state.fenced else (),
        )


async def group_reports(cluster: Cluster, name: str) -> AsyncIterator[Report]:
    """Yield reports on a group. This only requires the `Describe` permission on the group."""
    access = await check_group(cluster, name)
    while True:
        with _naming_missing_permission(access):
            explanations = await explain_group(cluster, name)
        is_unknown = any(explanation.cause in ("not-described", "no-commits") for explanation in explanations)
        yield Report(
            lines=connection.screen([access]),
            fields={"access": connection.step_json(access)},
            explanations=explanations,
            exit_code=_exit_code(explanations) or (EXIT_UNKNOWN if is_unknown else 0),
        )


async def topic_reports(cluster: Cluster, name: str) -> AsyncIterator[Report]:
    """Yield reports on a topic. This only requires the `Describe` permission on the topic.

    Problems with the topic's consumer groups don't affect the exit code.
    """
    access = await check_topic(cluster, name)
    while True:
        with _naming_missing_permission(access):
            explanations = await explain_topic(cluster, name)

        partitions = await fetch_topics(cluster, name)
        state = await diagnose(cluster)
        findings = topic_findings(state, name)
        unchecked = ["the disks"] if state.disk_survey.lacks_data else []
        notes = [*nodes.unchecked_lines(unchecked), *nodes.finding_lines(findings)]
        own = [explanation for explanation in explanations if not explanation.is_about_groups]

        yield Report(
            lines=[*connection.screen([access]), "", *topics.screen(partitions), "", *notes],
            fields={
                "access": connection.step_json(access),
                "partitions": topics.as_json(partitions)[name],
                "notChecked": unchecked,
                "findings": [nodes.finding_json(finding) for finding in findings],
            },
            explanations=explanations,
            exit_code=_exit_code([*findings, *own]),
        )


@contextmanager
def _naming_missing_permission(access: StepResult) -> Iterator[None]:
    """If the user can't see a group or topic, extend the error with the command that grants access."""
    try:
        yield
    except (NotFound, AuthorizationFailed) as error:
        if not access.advice:
            raise
        grant = Suggestion(with_runnable_commands(access.advice))
        raise NotFound(f"{error} Note that {access.what}.", grant) from None


def _exit_code(results: Iterable[Explanation | Finding]) -> int:
    return verdict_of(result.severity for result in results).value
