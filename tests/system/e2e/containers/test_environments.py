"""Tests that, given a compose file's variables, the image serves clients, suggests settings to paste, or
exits with a reason."""

import re
import subprocess
from pathlib import Path
from typing import Any

import pytest
import yaml

from ottla.cli.container.migration.advice import migration_advice
from ottla.cli.main import run
from ottla.server.node.configuration.files import read_properties_file
from tests.support.paths import ROOT
from tests.support.waiting import wait_for_output
from tests.system.e2e.containers.isolated import (
    NAMESPACES,
    TOOLS,
    following_the_advice,
    isolated_container,
    pasted_lines,
)

pytestmark = pytest.mark.needs(*TOOLS)

CASES: dict[str, dict[str, Any]] = yaml.safe_load(Path(__file__).with_name("environments.yaml").read_text())
SECRET = "the-secret"
NEW_VOLUME = "mount a new volume at /var/lib/kafka/data."
VOLUME = {"KAFKA_LOG_DIRS": "/var/lib/kafka/data"}
NO_DATA_VOLUME = "/var/lib/scripts"
"""A mount point where no image keeps data, so the node has only its anonymous volume."""


@pytest.fixture(autouse=True, scope="module")
def _namespaces() -> None:
    if subprocess.run([*NAMESPACES, "true"]).returncode:
        pytest.skip("this user may not create namespaces")


def after_one_paste(directory: Path, variables: dict[str, str]) -> dict[str, str]:
    with isolated_container(directory, variables) as container:
        assert SECRET not in container.output
        assert pasted_lines(container.output), container.output
        assert "docker compose logs --no-log-prefix" in container.output
        return following_the_advice(container.output, variables)


@pytest.mark.parametrize("name", [name for name in CASES if "serves" in CASES[name]])
def test_a_producer_and_a_group_are_served(name: str, tmp_path: Path) -> None:
    variables = CASES[name]["environment"]
    if CASES[name].get("pastes"):
        variables = after_one_paste(tmp_path, variables)
    with isolated_container(tmp_path, variables) as container:
        container.serve_a_producer_and_a_group(CASES[name]["serves"])
        assert not pasted_lines(container.output)


@pytest.mark.parametrize("name", [name for name in CASES if "exits" in CASES[name]])
def test_untranslatable_variables_are_explained_without_a_suggested_config(name: str, tmp_path: Path) -> None:
    with isolated_container(tmp_path, CASES[name]["environment"]) as container:
        assert container.process.poll() == 1
        assert CASES[name]["exits"] in " ".join(container.output.split())
        assert (pasted_lines(container.output), SECRET in container.output) == ({}, False)


def test_kraft_data_stays_on_its_volume(tmp_path: Path) -> None:
    variables = CASES["bitnami with KRaft"]["environment"]
    before = after_one_paste(tmp_path, variables) | {"CLUSTER_ID": "MkU3OEVBNTcwNTJENDM2Qg"}
    with isolated_container(tmp_path, before) as container:
        container.serve_a_producer_and_a_group(["kafka:9092"])
    assert (tmp_path / "volume/admissions-0-0").is_dir()
    assert after_one_paste(tmp_path, variables) == before


@pytest.mark.parametrize("subdirectory", [".", "logs"])
def test_the_zookeeper_volume_is_unchanged_before_and_after_applying_the_suggestion(
    subdirectory: str, tmp_path: Path
) -> None:
    (old := tmp_path / "volume" / subdirectory).mkdir(parents=True)
    (old / "meta.properties").write_text("version=0\nbroker.id=1\ncluster.id=old\n")
    before = set(tmp_path.glob("volume/**/*"))
    variables = CASES["confluent with ZooKeeper"]["environment"]
    for _start in range(2):
        with isolated_container(tmp_path, variables) as container:
            assert container.process.poll() == 1
            assert NEW_VOLUME in " ".join(container.output.split())
            variables = following_the_advice(container.output, variables)
    assert set(tmp_path.glob("volume/**/*")) == before


@pytest.mark.parametrize("directories", [{}, {"KAFKA_METADATA_LOG_DIR": "/var/lib/kafka/metadata"}])
def test_a_node_that_was_migrated_from_zookeeper_keeps_its_records(
    directories: dict[str, str], tmp_path: Path
) -> None:
    with isolated_container(tmp_path, directories, volume_at="/var/lib/kafka") as container:
        container.serve_a_producer_and_a_group(["localhost:9092"])
        container.process.terminate()
        container.process.wait()
    for file in tmp_path.glob("volume/*/meta.properties"):
        file.write_text(file.read_text().replace("version=1", "version=0").replace("node.id", "broker.id"))
    with isolated_container(tmp_path, directories, volume_at="/var/lib/kafka") as container:
        assert "bed 7" in container.run_python("-m", "ottla", "tail", "admissions-0", "--no-follow").stdout


def test_a_read_only_volume_is_rejected_with_a_suggested_fix(tmp_path: Path) -> None:
    with isolated_container(tmp_path, {}, volume_at="/var/lib/kafka/data:ro") as container:
        assert "Mount a writable volume" in container.output.splitlines()[-1]


def test_a_different_cluster_id_is_rejected_with_a_suggested_fix(tmp_path: Path) -> None:
    (tmp_path / "volume").mkdir()
    (tmp_path / "volume/meta.properties").write_text("version=1\nnode.id=1\ncluster.id=old\n")
    with isolated_container(tmp_path, {}) as container:
        assert container.output.endswith("set CLUSTER_ID=old\n")
        assert "--renew-anon-volumes" not in container.output


@pytest.mark.parametrize(
    "variables", [{}, CASES["confluent with KRaft"]["environment"]], ids=["without_roles", "with_roles"]
)
def test_a_recreated_container_finds_its_data_on_the_anonymous_volume(
    variables: dict[str, str], tmp_path: Path
) -> None:
    with isolated_container(tmp_path, variables, volume_at=NO_DATA_VOLUME) as container:
        assert "/var/lib/kafka/data has no named volume" in container.output
        assert "`docker compose down`" in container.output
    with isolated_container(tmp_path, variables, volume_at=NO_DATA_VOLUME) as container:
        assert "already formatted" in container.output
    assert list(tmp_path.glob("*/_data/meta.properties"))


@pytest.mark.parametrize(
    ("changed", "remedy"),
    [
        ({"CLUSTER_ID": "MkU3OEVBNTcwNTJENDM2Qg"}, "set CLUSTER_ID=5L6g3nShT-eMCtK--X86sw"),
        ({"KAFKA_NODE_ID": "2"}, "set KAFKA_NODE_ID=1"),
    ],
)
def test_a_changed_id_that_meets_data_on_the_anonymous_volume_is_told_to_renew_it(
    changed: dict[str, str], remedy: str, tmp_path: Path
) -> None:
    with isolated_container(tmp_path, {}, volume_at=NO_DATA_VOLUME):
        pass
    with isolated_container(tmp_path, changed, volume_at=NO_DATA_VOLUME) as container:
        assert container.process.poll() == 1
        assert "--force-recreate --renew-anon-volumes" in container.output
        assert container.output.endswith(f"{remedy}\n")


def test_data_on_a_named_volume_is_preferred_to_data_on_the_anonymous_volume(tmp_path: Path) -> None:
    with isolated_container(tmp_path, {}, volume_at="/var/lib/kafka") as container:
        container.serve_a_producer_and_a_group(["localhost:9092"])
    with isolated_container(tmp_path, {}, volume_at=NO_DATA_VOLUME):
        pass
    with isolated_container(tmp_path, {}, volume_at="/var/lib/kafka") as container:
        assert "bed 7" in container.run_python("-m", "ottla", "tail", "admissions-0", "--no-follow").stdout


def test_the_default_registry_is_ignored_if_it_refuses_the_connection(tmp_path: Path) -> None:
    with isolated_container(tmp_path, {}) as container:

        def ottla(command: str, stdin: str = "") -> str:
            completed = container.run_python("-m", "ottla", *command.split(), stdin=stdin)
            return completed.stderr if completed.returncode else "ok"

        assert ottla("topics create beds") == "ok"
        assert "can't be reached" in ottla("produce beds --registry localhost:8081", "plain")
        assert ottla("produce beds localhost:9092", "\0\0\0\0\1\2") == "ok"
        assert "has a schema id" in ottla("produce beds", "plain")
        assert ottla("tail beds --json --no-follow") == "ok"


@pytest.mark.parametrize("path", ["/var/lib/kafka/data", "/var/lib/kafka"])
def test_a_node_without_log_dirs_keeps_its_data_on_the_user_volume(path: str, tmp_path: Path) -> None:
    variables = CASES["confluent with KRaft"]["environment"]
    for _start in range(2):
        with isolated_container(tmp_path, variables, volume_at=path) as container:
            assert container.process.poll() is None, container.output
    assert len(list(tmp_path.glob("volume/**/meta.properties"))) == 1


@pytest.mark.parametrize("subdirectory", ["data", "kafka/data"])
def test_a_node_does_not_start_empty_if_its_volume_holds_data_elsewhere(
    subdirectory: str, tmp_path: Path
) -> None:
    (old := tmp_path / "volume" / subdirectory).mkdir(parents=True)
    cluster_id = "MkU3OEVBNTcwNTJENDM2Qg"
    (old / "meta.properties").write_text(f"version=1\nnode.id=1\ncluster.id={cluster_id}\n")
    pasted = after_one_paste(tmp_path, {})
    assert pasted == {"KAFKA_LOG_DIRS": f"/var/lib/kafka/data/{subdirectory}", "CLUSTER_ID": cluster_id}


def test_a_node_does_not_start_empty_if_the_wurstmeister_path_holds_kraft_data(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    (old := tmp_path / "kafka-logs").mkdir()
    monkeypatch.setattr("ottla.cli.container.migration.advice._WURSTMEISTER_LOG_DIR", str(old))
    monkeypatch.setattr("ottla.cli.container.migration.data._USUAL_DIRECTORIES", ())
    command = ["container", "--only-configure", f"--config={tmp_path}/config", "KAFKA_PROCESS_ROLES=broker"]
    assert run(command) == 0
    (old / "meta.properties").write_text("version=1\nnode.id=1\ncluster.id=old\n")
    assert run(command) == 1
    assert pasted_lines(capsys.readouterr().out) == {"KAFKA_LOG_DIRS": str(old), "CLUSTER_ID": "old"}


def test_a_new_node_with_roles_rejects_zookeeper_data(tmp_path: Path) -> None:
    (tmp_path / "volume").mkdir()
    (tmp_path / "volume/meta.properties").write_text("version=0\nbroker.id=1\ncluster.id=old\n")
    with isolated_container(tmp_path, CASES["confluent with KRaft"]["environment"]) as container:
        assert container.process.poll() == 1
        assert container.output.endswith(f"{NEW_VOLUME}\n")


def test_the_suggested_config_uses_the_user_volume_instead_of_the_anonymous_one(tmp_path: Path) -> None:
    variables = CASES["confluent with ZooKeeper"]["environment"]
    with isolated_container(tmp_path, variables, volume_at="/var/lib/kafka") as container:
        assert pasted_lines(container.output)["KAFKA_LOG_DIRS"] == "/var/lib/kafka/kafka-logs"


def test_data_on_an_anonymous_volume_stays_in_use_with_a_warning(tmp_path: Path) -> None:
    variables = CASES["confluent with KRaft"]["environment"]
    for log_dirs in (VOLUME, {}):
        with isolated_container(tmp_path, variables | log_dirs, volume_at="/var/lib/kafka") as container:
            assert "/var/lib/kafka/data has no named volume" in container.output
    assert not list(tmp_path.glob("volume/**/meta.properties"))


def test_the_suggested_config_moves_a_log_dir_that_is_outside_any_volume(tmp_path: Path) -> None:
    variables = CASES["confluent with ZooKeeper"]["environment"] | {"KAFKA_LOG_DIRS": "/no-volume/logs"}
    assert after_one_paste(tmp_path, variables).items() >= VOLUME.items()


def test_a_node_with_sasl_and_a_quorum_is_advised_to_use_sasl_for_its_controller(tmp_path: Path) -> None:
    variables = {
        "KAFKA_ADVERTISED_LISTENERS": "SASL_PLAINTEXT://kafka:9092",
        "KAFKA_SASL_MECHANISM_INTER_BROKER_PROTOCOL": "PLAIN",
        "KAFKA_CONTROLLER_QUORUM_VOTERS": "1@kafka:9093",
    }
    pasted = after_one_paste(tmp_path, variables)
    assert "CONTROLLER:SASL_PLAINTEXT" in pasted["KAFKA_LISTENER_SECURITY_PROTOCOL_MAP"]
    assert pasted["KAFKA_SASL_MECHANISM_CONTROLLER_PROTOCOL"] == "PLAIN"


def test_authentication_on_the_default_listener_also_protects_the_controller(tmp_path: Path) -> None:
    variables = {"KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "CONTROLLER:PLAINTEXT,PLAINTEXT:SASL_PLAINTEXT"}
    pasted = after_one_paste(tmp_path, variables)
    assert "CONTROLLER:SASL_PLAINTEXT" in pasted["KAFKA_LISTENER_SECURITY_PROTOCOL_MAP"]


def test_the_default_controller_listens_only_on_loopback(tmp_path: Path) -> None:
    with isolated_container(tmp_path, {}) as container:
        assert container.process.poll() is None, container.output
    listeners = read_properties_file(str(tmp_path / "config"))["listeners"]
    assert listeners == "PLAINTEXT://:9092,CONTROLLER://127.0.0.1:9093"


def test_the_suggested_config_drops_advertised_listeners_from_a_static_controller(
    tmp_path: Path,
) -> None:
    variables = CASES["bitnami with KRaft"]["environment"] | {
        "KAFKA_CFG_PROCESS_ROLES": "controller",
        "KAFKA_CFG_LISTENERS": "CONTROLLER://:9093",
        "KAFKA_CFG_ADVERTISED_LISTENERS": "CONTROLLER://kafka:9093",
    }
    assert "KAFKA_ADVERTISED_LISTENERS" not in after_one_paste(tmp_path, variables)


@pytest.mark.parametrize("roles", ["", "broker"])
def test_a_properties_file_at_the_old_path_blocks_startup_until_it_is_mounted_at_the_new_one(
    roles: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    (file := tmp_path / "server.properties").write_text("log.retention.hours=-1")
    monkeypatch.setattr("ottla.cli.container.migration.advice._OLD_PROPERTIES_FILES", [str(file)])
    command = ["container", "--only-configure", f"--config={tmp_path}/config", f"KAFKA_PROCESS_ROLES={roles}"]
    assert run([*command, "KAFKA_ENABLE_KRAFT=yes"]) == 1
    assert "/mnt/shared/config" in capsys.readouterr().out.splitlines()[-1]
    assert run([*command, f"--mounted={file}"]) == 0


@pytest.mark.parametrize(
    ("variables", "replicas"),
    [
        ({"KAFKA_CFG_CONTROLLER_QUORUM_VOTERS": "1@a:9093,2@b:9093,3@c:9093"}, "3"),
        ({"KAFKA_CFG_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS": "a:9093,b:9093,c:9093"}, "3"),
        ({"KAFKA_CFG_CONTROLLER_QUORUM_VOTERS": "1@a:9093,2@b:9093"}, "1"),
        (
            {
                "KAFKA_CFG_CONTROLLER_QUORUM_VOTERS": "2@a:9093,3@b:9093,4@c:9093",
                "KAFKA_CFG_PROCESS_ROLES": "broker",
            },
            "1",
        ),
    ],
)
def test_the_suggested_config_keeps_three_replicas_only_for_three_combined_nodes(
    variables: dict[str, str], replicas: str
) -> None:
    advice = migration_advice({"KAFKA_CFG_PROCESS_ROLES": "broker,controller", **variables}, mounted={})
    assert (pasted := pasted_lines(advice))
    assert pasted.get("KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR", "3") == replicas


def test_a_node_with_roles_warns_about_variables_that_have_no_effect(tmp_path: Path) -> None:
    variables = CASES["confluent with KRaft and leftover variables"]["environment"]
    with isolated_container(tmp_path, variables) as container:
        assert "no effect: KAFKA_CFG_NUM_PARTITIONS, KAFKA_ZOOKEEPER_CONNECT" in container.output


def test_the_suggested_config_keeps_the_quorum_voters(tmp_path: Path) -> None:
    voters = "0@kafka-0:9093,1@kafka-1:9093,2@kafka-2:9093"
    variables = {"KAFKA_CFG_NODE_ID": "1", "KAFKA_CFG_CONTROLLER_QUORUM_VOTERS": voters}
    assert after_one_paste(tmp_path, variables)["KAFKA_CONTROLLER_QUORUM_VOTERS"] == voters


def test_ottla_start_warns_about_an_unauthenticated_non_loopback_listener(tmp_path: Path) -> None:
    command = [*NAMESPACES, "sh", "-ec", 'ip link set lo up; exec "$@"', "sh", f"{ROOT}/bin/ottla", "start"]
    command += [
        "--override=listeners=PLAINTEXT://:9092",
        "--override=advertised.listeners=PLAINTEXT://a:9092",
    ]
    with (log := tmp_path / "log").open("wb") as output:
        process = subprocess.Popen(command, cwd=tmp_path, stdout=output, stderr=output)
    try:
        wait_for_output(process, log, "clients connect to a:9092; console http://localhost:9021")
    finally:
        process.kill()
        process.wait()
    assert re.findall(r"The listener (.*) doesn't require authentication", log.read_text()) == [
        "PLAINTEXT at 0.0.0.0:9092"
    ]


def test_the_advice_for_topics_at_startup_points_to_the_development_stack() -> None:
    variables = CASES["ZooKeeper and a host name instead of listeners"]["environment"]
    advice = " ".join(migration_advice(variables, {}).split())
    assert "Instead of KAFKA_CREATE_TOPICS" in advice
    assert "docs/operations/image.md#a-development-stack" in advice
    assert "no equivalent" not in advice
