"""Tests that a rolling change succeeds, is rejected, or stops at the first node. Writes continue, even after
a new election."""

import json
import re
import shlex
import shutil
import ssl
from pathlib import Path
from typing import Any

import pytest
import yaml

from ottla.server.node.configuration.files import environment_properties, read_properties_file
from tests.docs import rolling_changes as changes
from tests.docs.deployment import BACKUP_KEY, Load, commands_of, shell
from tests.docs.release import NODES, Release
from tests.docs.test_docker_production import Production, production
from tests.docs.test_kubernetes import release
from tests.support.paths import ROOT

__all__ = ["production", "release"]

_COMPOSE = (ROOT / "deploy/production/compose.yaml").read_text()
_OF_OTHER_PODS = {"connect", "registry", "console", "admin", "backup", "metrics", "upgrade"}
_FIXED_BY_POD_SECURITY = {
    f"containerSecurityContext.{name}" for name in ("allowPrivilegeEscalation", "capabilities")
}
_ADMIN = "kubectl exec deploy/kafka-admin -- ottla-admin"


def test_every_docker_variable_and_setting_is_covered_by_a_test_case() -> None:
    settings = read_properties_file(str(ROOT / "deploy/docker/secure-cluster/node.properties"))
    settings |= environment_properties(dict.fromkeys(re.findall(r"(KAFKA_\w+):", _COMPOSE), ""))
    assert set(settings) <= {
        *changes.HARMLESS_SETTINGS,
        *changes.HARMFUL_SETTINGS,
        *changes.HARMFUL_FOR_BROKERS,
    }
    assert set(re.findall(r"\$\{(\w+)", _COMPOSE)) == set(changes.DOCKER_VARIABLES)


def test_every_chart_value_that_affects_a_node_is_covered_by_a_test_case() -> None:
    names: set[str] = set()
    for name, value in yaml.safe_load((ROOT / "deploy/helm/values.yaml").read_text()).items():
        if name not in _OF_OTHER_PODS:
            names |= {f"{name}.{key}" for key in value} if value and isinstance(value, dict) else {name}
    assert names - _FIXED_BY_POD_SECURITY == {
        *changes.HARMLESS_VALUES,
        *changes.REFUSED_VALUES,
        *changes.HARMFUL_VALUES,
    }


def test_the_upgrade_script_gives_a_standby_the_start_command_from_the_page(tmp_path: Path) -> None:
    shutil.copy(ROOT / "deploy/production/upgrade", tmp_path)
    (tmp_path / "restore.env").write_text("OTTLA_RESTORE_URL=/backups/first\nOTTLA_RESTORE_FOLLOW=true\n")

    advice = shell("./upgrade", tmp_path, succeeds=False)
    assert commands_of(ROOT / "docs/operations/docker.md", "Run a standby").strip() in advice


@pytest.mark.slow
@pytest.mark.alone
@pytest.mark.needs("docker")
def test_no_change_stops_the_cluster_in_docker(production: Production) -> None:
    def containers() -> set[str]:
        return set(production.run("docker compose ps --all --quiet {controller,broker}-{1,2,3}").split())

    def upgrade(settings: dict[str, str], of_brokers: dict[str, str], *, succeeds: bool) -> str:
        by_role = {"controller": settings, "broker": settings | of_brokers}
        services = {
            f"{role}-{number}": {"environment": _variables(changes.HARMLESS_SETTINGS | own)}
            for role, own in by_role.items()
            for number in (1, 2, 3)
        }
        (production.directory / "compose.override.yaml").write_text(json.dumps({"services": services}))
        return shell("UPGRADE_TIMEOUT=120 ./upgrade", production.directory, succeeds=succeeds)

    def restart_active_controller() -> None:
        leader = _leader(production.run("./ottla metadata-quorum describe --status"))
        production.run(f"./ottla may-stop {leader} --wait; docker compose restart controller-{leader - 100}")
        production.run("./ottla check-writes")

    production.run("echo PUBLIC_HOST=127.0.0.5 >> .env; mkdir -m 777 backups")
    production.run('sed -i -E \'s/\\["127.0.0.1:([0-9]+):9094"/&, "127.0.0.5:\\1:9094"/\' compose.yaml')
    (production.directory / "backup.env").write_text(BACKUP_KEY)
    production.follow("Install")
    production.follow("Add an application")
    load = Load(
        f"127.0.0.1:{production.ports[19091]},127.0.0.1:{production.ports[19092]}",
        production.directory / "ca.crt",
    )
    with load.running():
        certificate = ssl.get_server_certificate(("127.0.0.3", production.ports[8081]))
        (production.directory / ".env").write_text(
            "".join(f"{name}={value}\n" for name, value in changes.DOCKER_VARIABLES.items())
        )
        upgrade({}, {}, succeeds=True)
        assert ssl.get_server_certificate(("127.0.0.3", production.ports[8081])) != certificate
        restart_active_controller()
        before = containers()
        for name, value in changes.HARMFUL_SETTINGS.items():
            assert "the upgrade has stopped" in upgrade({name: value}, {}, succeeds=False), name
            assert len(containers() & before) == 5, name
            load.expect_progress()
        upgrade({}, changes.HARMFUL_FOR_BROKERS, succeeds=False)
        assert len(containers() & before) == 4  # the repaired controller, and the first broker
        upgrade({}, {}, succeeds=True)
        restart_active_controller()
        load.expect_no_outage()


@pytest.mark.slow
@pytest.mark.alone
@pytest.mark.needs("kubernetes", "helm")
def test_no_change_stops_the_cluster_in_kubernetes(release: Release) -> None:
    def upgrade(values: dict[str, Any], *, succeeds: bool) -> None:
        options = [f"--set-json={name}={json.dumps(value)}" for name, value in values.items()]
        command = [
            "helm",
            "upgrade",
            "kafka",
            "deploy/helm",
            "--values=values.yaml",
            "--timeout=1h",
            *options,
        ]
        release.run(shlex.join(command), succeeds=succeeds)

    del release.values["registry"], release.values["console"]
    release.values["upgrade"] = {"pendingSeconds": 45}
    release.values["restore"] = {"brokers": 3}
    passwords = "--from-literal={admin,connect,registry,console,prometheus}=$'edited\\n'"
    release.run(f"kubectl create secret generic kafka-passwords {passwords}")
    release.follow("Install")
    release.follow("Add an application")
    load = Load(f"{release.host}:30090,localhost:30090,localhost:30091", release.directory / "ca.crt")
    with load.running():
        before = release.node_pods()
        for values, kept_count in ((changes.REFUSED_VALUES, 6), (changes.HARMFUL_VALUES, 5)):
            for name, value in values.items():
                upgrade({name: value}, succeeds=False)
                assert len(release.node_pods() & before) >= kept_count, name
                load.expect_progress()
        upgrade(changes.HARMLESS_VALUES | {"upgrade.pendingSeconds": 180}, succeeds=True)
        assert not release.node_pods() & before
        release.run("kubectl rollout status deploy/kafka-admin --timeout=10m")
        leader = _leader(release.run(f"{_ADMIN} metadata-quorum describe --status"))
        release.run(f"kubectl delete pod kafka-controller-{leader - 1000}; {_ADMIN} check-writes")
        release.run(f"kubectl wait --for=condition=Ready {NODES} --timeout=10m")
        load.expect_no_outage()


def _variables(settings: dict[str, str]) -> dict[str, str]:
    return {
        "KAFKA_" + name.replace("-", "___").replace(".", "_").upper(): value.replace("$", "$$")
        for name, value in settings.items()
    }


def _leader(status: str) -> int:
    return int(re.findall(r"LeaderId:\s*(\d+)", status)[0])
