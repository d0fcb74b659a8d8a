"""A post-upgrade and post-rollback hook that performs a rolling restart.

Outdated pods are replaced one at a time, each as soon as `ottla may-stop` says that it is safe.
"""

import os
import subprocess
import sys
import time
from collections.abc import Callable
from functools import partial
from typing import Any, NamedTuple

import click
from kubernetes_api import PODS, STATEFUL_SETS, call
from pending_pods import wait_until_started

_FIRST_IDS = {"controller": 1000, "broker": 0}
_PORTS = {"controller": 9093, "broker": 9091}
_ADMIN_CONFIG = "/etc/kafka/production/admin.properties"
_RESTARTS_MAX = 2


class Node(NamedTuple):
    """A controller or broker, with its pod name and the revision that the pod should be running."""

    id: int
    name: str
    revision: str

    def pod(self) -> Any:
        return call("GET", f"{PODS}/{self.name}")

    def is_outdated(self) -> bool:
        pod = self.pod()
        return pod is not None and pod["metadata"]["labels"]["controller-revision-hash"] != self.revision

    def is_replaced(self) -> bool:
        return not self.is_outdated()

    def serves_clients(self) -> bool:
        is_standby = "ottla/standby" in self.pod()["metadata"]["annotations"]
        return self.status().get("started", False) and not is_standby

    def refresh_secrets(self) -> None:
        """Change an annotation, so that Kubernetes updates the pod's secret files immediately.

        Otherwise, the update can take up to a minute.
        """
        annotations = {"ottla/refreshed-by": os.environ["POD"]}  # unique to each run of the hook
        call("PATCH", f"{PODS}/{self.name}", {"metadata": {"annotations": annotations}})

    def has_current_secrets(self, domain: str) -> bool:
        """Return whether the node accepts the certificate of the pod that runs this hook.

        A node that isn't ready to serve clients isn't checked, and counts as up to date.
        """
        status = self.status()
        if not status.get("ready") or not self.serves_clients():
            return True

        address = f"{self.name}.{self.name.rpartition('-')[0]}.{domain}:{_PORTS[status['name']]}"
        command = ["ottla", "health", address, "--command-config", _ADMIN_CONFIG]
        return subprocess.call(command) == 0

    def status(self) -> dict[str, Any]:
        """Return the status of the node's container, or an empty dict until the pod is scheduled."""
        pod = self.pod() or {"status": {}}
        statuses = pod["status"].get("containerStatuses", [])  # sorted by name, so a sidecar may come first
        return next((status for status in statuses if status["name"] in _FIRST_IDS), {})


class Waits(NamedTuple):
    """The upgrade's timeouts, in seconds."""

    timeout_s: int
    pending_s: int


@click.command()
@click.argument("release")
@click.option("--timeout", "timeout_s", type=int, help="The limit of each wait, in seconds.")
@click.option("--pending", "pending_s", type=int, help="How long a pod may be pending, in seconds.")
@click.option("--accept-outage", type=bool)
@click.option("--standby", "is_standby", type=bool, help="Whether the pods are a standby, without brokers.")
@click.option("--selector", help="The labels of the release's other pods.")
@click.option("--domain", help="The DNS domain of the release's Services.")
def main(
    release: str,
    *,
    timeout_s: int,
    pending_s: int,
    accept_outage: bool,
    is_standby: bool,
    selector: str,
    domain: str,
) -> None:
    waits = Waits(timeout_s, pending_s)
    nodes = [node for role in _FIRST_IDS for node in _nodes(release, role, timeout_s)]

    for node in nodes:  # the next upgrade may stop trusting the CA that signed their old certificates
        node.refresh_secrets()

    # First restart all the nodes that aren't serving clients, at the same time. This upgrade may be the fix
    # for a node that can't start, and promoted standbys have to start together.
    _replace([node for node in nodes if node.is_outdated() and not node.serves_clients()], waits)
    for node in nodes:
        _wait(
            partial(node.has_current_secrets, domain), f"{node.name} to accept the administrator", pending_s
        )

    for node in sorted(filter(Node.is_outdated, nodes), key=lambda node: node.status().get("ready", False)):
        command = ["ottla-admin", "may-stop", str(node.id), "--wait", f"--timeout={timeout_s}"]
        if subprocess.call(command + ["--accept-outage"] * accept_outage):
            sys.exit(
                f"{node.name} was not restarted. Fix the cause, and upgrade again. "
                "The chart's value for --accept-outage is upgrade.acceptOutage."
            )

        was_ready = node.status().get("ready", False)
        _replace([node], waits)
        if was_ready:  # if this restart repaired a node, others may still be broken
            _check_writes()

    _wait_until_ready(nodes, waits)  # including any that this upgrade added
    wait_until_started(selector, pending_s)
    if not is_standby:
        _check_writes()


def _check_writes() -> None:
    command = ["ottla-admin", "check-writes"]
    if exit_code := subprocess.call(command):
        sys.exit(exit_code)


def _nodes(release: str, role: str, timeout_s: int) -> list[Node]:
    name = f"{release}-{role}"
    if call("GET", f"{STATEFUL_SETS}/{name}") is None:  # a development cluster has no controller pods
        return []

    def read_if_observed() -> Any:
        current = call("GET", f"{STATEFUL_SETS}/{name}")
        return (
            current
            if current["status"].get("observedGeneration") == current["metadata"]["generation"]
            else None
        )

    stateful_set = _wait(read_if_observed, f"the new revision of {name}", timeout_s)
    revision = stateful_set["status"]["updateRevision"]
    indexes = range(stateful_set["spec"]["replicas"])
    return [Node(_FIRST_IDS[role] + index, f"{name}-{index}", revision) for index in indexes]


def _replace(nodes: list[Node], waits: Waits) -> None:
    for node in nodes:
        click.echo(f"Restarting {node.name}.")
        call("DELETE", f"{PODS}/{node.name}")
    _wait_until_ready(nodes, waits)


def _wait_until_ready(nodes: list[Node], waits: Waits) -> None:
    def is_ready(node: Node) -> bool:
        status = {} if node.is_outdated() else node.status()
        if status.get("restartCount", 0) >= _RESTARTS_MAX and "running" not in status["state"]:
            sys.exit(f"{node.name} can't start, so the upgrade has stopped. See: kubectl logs {node.name}")
        return status.get("ready", False)

    for node in nodes:
        _wait(node.is_replaced, f"{node.name} to stop", waits.timeout_s)
        wait_until_started(f"statefulset.kubernetes.io/pod-name={node.name}", waits.pending_s)
    for node in nodes:
        _wait(partial(is_ready, node), f"{node.name} to become ready", waits.timeout_s)


def _wait(read: Callable[[], Any], goal: str, timeout_s: int) -> Any:
    for _ in range(timeout_s):
        if value := read():
            return value
        time.sleep(1)
    sys.exit(f"The upgrade has stopped after waiting {timeout_s} seconds for {goal}.")


main()
