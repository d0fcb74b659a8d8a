"""Tests that the drill in docs/operations/backup.md can't reach production or change its backup."""

import shutil
from pathlib import Path
from typing import Any

import pytest
import yaml

from tests.docs.deployment import BACKUP_KEY, compose_config, shell, steps_of
from tests.docs.recovery import DRILL_PAGE, drill_values
from tests.docs.test_chart import Objects, backup_access, pods
from tests.support.paths import ROOT

_DRILL = yaml.safe_load((ROOT / "deploy/drill/compose.yaml").read_text())
_PRODUCTION = yaml.safe_load((ROOT / "deploy/production/compose.yaml").read_text())
_NODES = {f"{role}-{number}" for role in ("controller", "broker") for number in (1, 2, 3)}
_PRODUCTION_VALUES = {
    "connect": {"replicas": 2},
    "registry": {"replicas": 1},
    "console": {"replicas": 1},
    "backup": {"url": "/backups/first", "secret": "kafka-backup", "claim": "backups"},
    "external": {"type": "LoadBalancer", "host": "k.example", "loadBalancerSourceRanges": ["10.0.0.0/8"]},
    "networkPolicy": {"enabled": False},
    "metrics": {"podMonitor": True, "rules": "groups: []"},
}


def test_every_command_targets_the_drill_and_none_hands_over_the_backup() -> None:
    commands = "".join(
        steps_of(DRILL_PAGE, "Drill with Docker") + steps_of(DRILL_PAGE, "Drill on Kubernetes")
    )
    for command in commands.splitlines():
        if "docker " in command:
            assert f"docker compose -p {_DRILL['name']} -f deploy/drill/compose.yaml " in command
        if "kubectl " in command or "helm " in command:
            assert " -n ottla-drill " in command or command.endswith(" namespace ottla-drill")
    assert "hand-over" not in commands


def test_the_drill_uses_the_production_node_ids_and_roles() -> None:
    for name in _NODES:
        drill = _DRILL["services"][name]
        production = _PRODUCTION["services"][name]
        assert drill["command"] == production["command"]
        for variable in ("KAFKA_NODE_ID", "KAFKA_PROCESS_ROLES", "KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS"):
            assert drill["environment"][variable] == production["environment"][variable]


@pytest.fixture(scope="module")
def composed(tmp_path_factory: pytest.TempPathFactory) -> Any:
    """The drill's rendered Compose file, in a checkout that also runs production."""
    deploy = shutil.copytree(ROOT / "deploy", tmp_path_factory.mktemp("checkout") / "deploy")
    for name in (".env", "backup.env", "mirror.env", "restore.env", "tiering.env"):
        (deploy / "production" / name).write_text("AWS_ACCESS_KEY_ID=production\n")
    (deploy / "drill/drill.env").write_text(BACKUP_KEY)
    (deploy / "drill/.env").write_text("RESTORE_DIRECTORY=/mnt/share\n")
    return compose_config(deploy / "drill/compose.yaml")


@pytest.mark.slow
@pytest.mark.needs("docker-compose")
class TestDocker:
    def test_the_project_volumes_and_network_have_drill_specific_names(self, composed: Any) -> None:
        assert composed["name"] == "ottla-drill" != _PRODUCTION["name"]
        for found in [*composed["volumes"].values(), *composed["networks"].values()]:
            assert found["name"].startswith("ottla-drill_")
            assert not found.get("external")

    def test_neither_connect_nor_a_backup_runs(self, composed: Any) -> None:
        assert set(composed["services"]) == {*_NODES, "secrets", "admin"}

    def test_no_port_is_published(self, composed: Any) -> None:
        for service in composed["services"].values():
            assert not service.get("ports")
            assert service.get("network_mode") in (None, "none")

    def test_all_host_files_are_mounted_read_only(self, composed: Any) -> None:
        for name, service in composed["services"].items():
            (mount,) = [mount for mount in service["volumes"] if mount["type"] != "volume"]
            assert mount["read_only"]
            assert name == "secrets" or (mount["source"], mount["target"]) == ("/mnt/share", "/backups")

    def test_containers_receive_the_key_but_not_the_production_credentials(self, composed: Any) -> None:
        for name in (*_NODES, "admin"):
            variables = composed["services"][name]["environment"]
            assert "OTTLA_BACKUP_KEY" in variables
            assert "AWS_ACCESS_KEY_ID" not in variables


@pytest.fixture(scope="module", params=[{}, _PRODUCTION_VALUES], ids=["alone", "after production's values"])
def release(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Objects:
    """The objects of the page's `helm install`, for a backup on a claim."""
    values = drill_values()
    values["restore"] |= {"url": "/backups/first", "claim": "drill-backups"}
    directory: Path = tmp_path_factory.mktemp("checkout")
    (directory / "drill.yaml").write_text(yaml.safe_dump(request.param | values))
    (directory / "deploy").symlink_to(ROOT / "deploy")

    _, install, _, _ = steps_of(DRILL_PAGE, "Drill on Kubernetes")
    command = install.replace(" install ", " template ").partition(" --wait")[0]
    objects = filter(None, yaml.safe_load_all(shell(f"{command} --set secrets.create=false", directory)))
    return {(found["kind"], found["metadata"]["name"].removeprefix("drill-")): found for found in objects}


@pytest.mark.slow
@pytest.mark.needs("helm")
class TestHelm:
    def test_all_objects_are_in_the_drill_namespace(self, release: Objects) -> None:
        assert {found["metadata"].get("namespace") for found in release.values()} == {"ottla-drill"}

    def test_neither_connect_nor_a_backup_runs(self, release: Objects) -> None:
        workloads = {name for kind, name in release if kind in {"StatefulSet", "Deployment"}}
        assert workloads == {"controller", "broker", "admin"}

    def test_nothing_outside_the_namespace_can_connect(self, release: Objects) -> None:
        services = [found["spec"] for (kind, _), found in release.items() if kind == "Service"]
        assert {service.get("type", "ClusterIP") for service in services} == {"ClusterIP"}

        policies = {name: found["spec"] for (kind, name), found in release.items() if kind == "NetworkPolicy"}
        assert set(policies) == {"controller", "broker", "admin"}
        for rule in [rule for policy in policies.values() for rule in policy.get("ingress", [])]:
            assert {key for peer in rule["from"] for key in peer} == {"podSelector"}

    def test_every_pod_mounts_the_backup_read_only(self, release: Objects) -> None:
        access = {name: backup_access(pod) for name, pod in pods(release).items()}
        assert set(filter(None, access.values())) == {("drill-backup", "drill-backups", False)}
        assert all(access[name] for name in ("controller", "broker", "admin"))

    def test_prometheus_does_not_scrape_the_drill(self, release: Objects) -> None:
        assert not {kind for kind, _ in release} & {"PodMonitor", "PrometheusRule"}
        assert pods(release)["broker"]["metadata"]["annotations"]["prometheus.io/scrape"] == "false"
