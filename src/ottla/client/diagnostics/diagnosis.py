"""Checks each step of a client's connection to a cluster."""

import asyncio
from collections.abc import Sequence
from dataclasses import replace
from typing import Final, NamedTuple

from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.client.connecting.security import user_of
from ottla.client.core.admin.permissions import check_group_permission, topic_permissions
from ottla.client.core.admin.quorum import describe_quorum
from ottla.client.core.cluster_view import ClusterView
from ottla.client.core.settings import ClientSettings
from ottla.client.diagnostics.protocol_check import LISTENERS, SLOW, find_problem
from ottla.net.resolver import resolve
from ottla.ottla_command import portable_command, with_runnable_commands
from ottla.protocol.authorization import Operation
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.wire.primitives import UnsupportedVersion

_STEP_TIMEOUT_MS = 5_000
_FAILURES: Final = (ApiError, CallTimedOut, UnsupportedVersion)
_ADVERTISED = (
    "Clients connect to the advertised address, whichever address they start with. Set "
    "advertised.listeners on broker {} to an address that this machine can reach."
)
_DOWN = "Other brokers are reachable. Is broker {} running, and is this its address?"
_NO_METADATA = "It is probably a controller. Clients connect to brokers."


class StepResult(NamedTuple):
    """The result of one step: `what` is the finding, and `advice` is what to do if the step failed."""

    succeeded: bool
    what: str
    advice: str = ""


class ConnectionCheck(NamedTuple):
    """The steps of a connection check, and whether the client can go on to query the cluster."""

    steps: list[StepResult]
    is_reachable: bool

    @property
    def succeeded(self) -> bool:
        return all(step.succeeded for step in self.steps)


async def check_connection(addresses: Sequence[tuple[str, int]], settings: ClientSettings) -> ConnectionCheck:
    """Check the connection to the first bootstrap address that works, and then to each broker.

    A client needs only one working bootstrap address, so failed addresses are reported only if they all fail.
    """
    settings = _with_short_timeout(settings)
    failed: list[StepResult] = []
    for host, port in addresses:
        steps = await _check_address(host, port, settings)
        if not steps[-1].succeeded:
            failed += steps
        elif isinstance(view := await _fetch_metadata(host, port, settings), StepResult):
            failed += [*steps, view]
        else:
            finding = f"it belongs to cluster {view.cluster_id} with {len(view.nodes)} broker(s)"
            brokers = await _check_brokers(view, settings)
            is_reachable = not brokers or any(broker.succeeded for broker in brokers)
            return ConnectionCheck([*steps, StepResult(True, finding), *brokers], is_reachable)

    return ConnectionCheck(failed, is_reachable=False)


def _with_short_timeout(settings: ClientSettings) -> ClientSettings:
    """Return a copy of the client's settings with a short timeout for each step."""
    within_ms = min(_STEP_TIMEOUT_MS, settings.socket_connection_setup_timeout_ms)
    return replace(settings, client_id="connection-check", default_api_timeout_ms=within_ms)


def _timeout_s(settings: ClientSettings) -> float:
    """Return the timeout for one step, in seconds."""
    return settings.default_api_timeout_ms / 1000


async def check_topic(cluster: Cluster, topic: str) -> StepResult:
    """Check that the client may read or write a topic.

    Most clients do only one of the two, so either permission is enough.
    """
    try:
        permitted = await cluster.call(topic_permissions(topic))
    except _FAILURES as error:
        return StepResult(False, f"topic {topic} can't be used: {error}")

    missing = [operation for operation in (Operation.READ, Operation.WRITE) if operation not in permitted]
    if not missing:
        return StepResult(True, f"this client is allowed to read and write topic {topic}")

    advice = permission_advice(cluster, missing, "--topic", topic)
    if len(missing) == 1:
        may, may_not = ("write", "read") if missing == [Operation.READ] else ("read", "write")
        return StepResult(
            True, f"this client is allowed to {may} topic {topic}, but not to {may_not} it", advice
        )
    return StepResult(False, f"this client is not allowed to read or write topic {topic}", advice)


async def check_group(cluster: Cluster, group: str) -> StepResult:
    """Check that the client may consume as a member of a group."""
    try:
        await cluster.call(check_group_permission(group))
    except _FAILURES as error:
        if isinstance(error, ApiError) and error.code is ErrorCode.GROUP_AUTHORIZATION_FAILED:
            advice = permission_advice(cluster, [Operation.READ], "--group", group)
            return StepResult(False, f"this client is not allowed to consume with group {group}", advice)
        return StepResult(False, f"group {group} can't be used: {error}")
    return StepResult(True, f"this client is allowed to consume with group {group}")


def permission_advice(cluster: Cluster, missing: Sequence[Operation], *resource: str) -> str:
    """Return the command that grants the client the missing permissions."""
    principal = f"User:{user_of(cluster.settings) or 'NAME'}"
    operations = ",".join(operation.name.lower() for operation in missing)
    literal = ["--literal"] if resource[-1].endswith("*") and resource[-1] != "*" else []
    connection = ["--bootstrap-server", cluster.address, "--command-config", "FILE"]
    command = portable_command("acls", "allow", principal, operations, *resource, *literal, *connection)
    return f"A super user can allow it: {command}"


async def explain(settings: ClientSettings) -> str:
    """Explain why a client with these settings can't use its cluster, and how to fix that."""
    explanations = []
    for host, port in settings.addresses:
        check = await check_connection([(host, port)], settings)
        steps = (
            [await _check_controller(host, port, _with_short_timeout(settings))]
            if check.succeeded
            else check.steps
        )

        failures = [step for step in steps if not step.succeeded]
        if not failures:
            return f"{host}:{port} is reachable now. Try again."
        explanations.append(
            f"{host}:{port}: {failures[0].what}. {with_runnable_commands(failures[0].advice)}"
        )
    return " ".join(explanations)


async def _check_brokers(view: ClusterView, settings: ClientSettings) -> list[StepResult]:
    """Check the connection to each broker's advertised address.

    The metadata keeps listing a dead broker until its session expires. If no address works, not even the
    address of the broker that sent the metadata, then the advertised addresses must be wrong. Otherwise, it
    is more likely that a broker is down.
    """
    nodes = sorted(view.nodes.values(), key=lambda node: node.id)
    checks = await asyncio.gather(*(_check_address(node.host, node.port, settings) for node in nodes))
    advice = _DOWN if any(steps[-1].succeeded for steps in checks) else _ADVERTISED

    results = []
    for (broker, host, port, _), (*_, last) in zip(nodes, checks, strict=True):
        location = f"broker {broker} is at {host}:{port}"
        if not last.succeeded:
            results.append(StepResult(False, f"{location}, but {last.what}", advice.format(broker)))
        elif (
            isinstance(other := await _fetch_metadata(host, port, settings), ClusterView)
            and other.cluster_id != view.cluster_id
        ):
            finding = f"{location}, but this address belongs to another cluster"
            results.append(StepResult(False, finding, _ADVERTISED.format(broker)))
        else:
            results.append(StepResult(True, location))
    return results


async def _check_controller(host: str, port: int, settings: ClientSettings) -> StepResult:
    """Check that a controller is active."""
    cluster = Cluster([(host, port)], settings)
    try:
        quorum = await cluster.call(describe_quorum())
    except _FAILURES as error:
        if isinstance(error, ApiError) and error.code is ErrorCode.CLUSTER_AUTHORIZATION_FAILED:
            return StepResult(
                True, "skipped the check for an active controller: this user doesn't have permission"
            )
        return StepResult(
            False,
            f"no active controller responded within {_timeout_s(settings):g} s: topics can't be created, and "
            "failed partition leaders can't be replaced",
            f"More than half of the controllers must be running. To check them: ottla status {host}:{port}",
        )
    finally:
        await cluster.close()

    return StepResult(True, f"controller {quorum.leader_id} is active")


async def _check_address(host: str, port: int, settings: ClientSettings) -> list[StepResult]:
    """Check an address step by step, stopping at the first failure."""
    try:
        addresses = sorted(set(await resolve(host)))
    except (OSError, ValueError):
        return [
            StepResult(
                False,
                f"{host} can't be resolved",
                "Check the name. If it is right, add it to DNS or /etc/hosts.",
            )
        ]
    steps = [StepResult(True, f"{host} resolves to {', '.join(addresses)}")]

    try:
        async with asyncio.timeout(_timeout_s(settings)):
            _, writer = await asyncio.open_connection(host, port)
    except TimeoutError:
        finding = f"port {port} did not respond within {_timeout_s(settings):g} s"
        return [
            *steps,
            StepResult(
                False, finding, "A firewall may be blocking it, or the address may belong to another network."
            ),
        ]
    except OSError:
        return [*steps, StepResult(False, f"port {port} refuses connections", LISTENERS)]
    writer.close()
    steps.append(StepResult(True, f"port {port} accepts connections"))

    problem = await find_problem(host, port, settings, _timeout_s(settings))
    if problem is not None:
        return [*steps, StepResult(False, *problem)]

    user = user_of(settings)
    steps.append(StepResult(True, "it uses the Kafka protocol"))
    return steps if user is None else [*steps, StepResult(True, f"it accepts the client as User:{user}")]


async def _fetch_metadata(host: str, port: int, settings: ClientSettings) -> ClusterView | StepResult:
    """Return the cluster's metadata from this node, or the step that failed."""
    cluster = Cluster([(host, port)], settings)
    try:
        return await cluster.refresh(())
    except CallTimedOut:
        return StepResult(False, f"the request Metadata timed out after {_timeout_s(settings):g} s", SLOW)
    except _FAILURES:
        return StepResult(False, "it does not respond to metadata requests", _NO_METADATA)
    finally:
        await cluster.close()
