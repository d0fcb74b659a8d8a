"""With a compose file's variables, the image serves clients, says what to paste, or exits with a reason."""

import re
import subprocess
from pathlib import Path
from typing import Any

import pytest
import yaml

from ottla.cli.toolkit.migration.advice import migration_advice
from ottla.server.node.configuration.files import file_properties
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
VOLUME = {"KAFKA_LOG_DIRS": "/var/lib/kafka/data"}


@pytest.fixture(autouse=True, scope="module")
def _namespaces() -> None:
    if subprocess.run([*NAMESPACES, "true"]).returncode:
        pytest.skip("this user may not create namespaces")


def after_one_paste(directory: Path, variables: dict[str, str]) -> dict[str, str]:
    with isolated_container(directory, variables) as container:
        assert SECRET not in container.output
        assert pasted_lines(container.output), container.output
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
def test_variables_without_a_safe_translation_get_a_reason_but_no_paste(name: str, tmp_path: Path) -> None:
    with isolated_container(tmp_path, CASES[name]["environment"]) as container:
        assert container.process.poll() == 1
        assert CASES[name]["exits"] in " ".join(container.output.split())
        assert (pasted_lines(container.output), SECRET in container.output) == ({}, False)


def test_the_data_of_a_kraft_node_stays_on_its_volume(tmp_path: Path) -> None:
    variables = CASES["bitnami with KRaft"]["environment"]
    before = after_one_paste(tmp_path, variables) | {"CLUSTER_ID": "MkU3OEVBNTcwNTJENDM2Qg"}
    with isolated_container(tmp_path, before) as container:
        container.serve_a_producer_and_a_group(["kafka:9092"])
    assert (tmp_path / "volume/admissions-0-0").is_dir()
    assert after_one_paste(tmp_path, variables) == before


def test_the_data_of_zookeepers_broker_stays_beside_the_new_data(tmp_path: Path) -> None:
    (tmp_path / "volume").mkdir()
    (tmp_path / "volume/meta.properties").write_text(old := "version=0\nbroker.id=1\ncluster.id=old\n")
    variables = after_one_paste(tmp_path, CASES["confluent with ZooKeeper"]["environment"])
    with isolated_container(tmp_path, variables) as container:
        container.serve_a_producer_and_a_group(["localhost:9092"])
    assert (tmp_path / "volume/kraft/meta.properties").exists()
    assert (tmp_path / "volume/meta.properties").read_text() == old


@pytest.mark.parametrize("path", ["/var/lib/kafka/data", "/var/lib/kafka"])
def test_a_node_without_log_dirs_keeps_its_data_on_the_users_volume(path: str, tmp_path: Path) -> None:
    variables = CASES["confluent with KRaft"]["environment"]
    for _start in range(2):
        with isolated_container(tmp_path, variables, volume_at=path) as container:
            assert container.process.poll() is None, container.output
    assert len(list(tmp_path.glob("volume/**/meta.properties"))) == 1


@pytest.mark.parametrize("subdirectory", ["data", "kafka/data"])
def test_a_node_does_not_start_empty_beside_the_data_on_its_volume(subdirectory: str, tmp_path: Path) -> None:
    (old := tmp_path / "volume" / subdirectory).mkdir(parents=True)
    cluster_id = "MkU3OEVBNTcwNTJENDM2Qg"
    (old / "meta.properties").write_text(f"version=1\nnode.id=1\ncluster.id={cluster_id}\n")
    pasted = after_one_paste(tmp_path, {})
    assert pasted == {"KAFKA_LOG_DIRS": f"/var/lib/kafka/data/{subdirectory}", "CLUSTER_ID": cluster_id}


def test_a_new_node_with_roles_warns_that_it_does_not_use_zookeepers_data(tmp_path: Path) -> None:
    (tmp_path / "volume").mkdir()
    (tmp_path / "volume/meta.properties").write_text("version=0\nbroker.id=1\ncluster.id=old\n")
    with isolated_container(tmp_path, CASES["confluent with KRaft"]["environment"]) as container:
        assert "does not use the data in /var/lib/kafka/data." in container.output
        assert container.process.poll() is None


def test_a_paste_names_the_users_volume_and_not_the_anonymous_one(tmp_path: Path) -> None:
    variables = CASES["confluent with ZooKeeper"]["environment"]
    with isolated_container(tmp_path, variables, volume_at="/var/lib/kafka") as container:
        assert pasted_lines(container.output)["KAFKA_LOG_DIRS"] == "/var/lib/kafka/kafka-logs"


def test_data_on_an_anonymous_volume_stays_in_use_with_a_warning(tmp_path: Path) -> None:
    variables = CASES["confluent with KRaft"]["environment"]
    for log_dirs in (VOLUME, {}):
        with isolated_container(tmp_path, variables | log_dirs, volume_at="/var/lib/kafka") as container:
            assert "/var/lib/kafka/data has no volume" in container.output
    assert not list(tmp_path.glob("volume/**/meta.properties"))


def test_a_directory_without_a_volume_is_replaced_because_only_root_may_create_it(tmp_path: Path) -> None:
    variables = CASES["confluent with ZooKeeper"]["environment"] | {"KAFKA_LOG_DIRS": "/no-volume/logs"}
    assert after_one_paste(tmp_path, variables).items() >= VOLUME.items()


def test_a_node_with_a_login_and_a_quorum_gets_a_controller_with_a_login(tmp_path: Path) -> None:
    variables = {
        "KAFKA_ADVERTISED_LISTENERS": "SASL_PLAINTEXT://kafka:9092",
        "KAFKA_SASL_MECHANISM_INTER_BROKER_PROTOCOL": "PLAIN",
        "KAFKA_CONTROLLER_QUORUM_VOTERS": "1@kafka:9093",
    }
    pasted = after_one_paste(tmp_path, variables)
    assert "CONTROLLER:SASL_PLAINTEXT" in pasted["KAFKA_LISTENER_SECURITY_PROTOCOL_MAP"]
    assert pasted["KAFKA_SASL_MECHANISM_CONTROLLER_PROTOCOL"] == "PLAIN"


def test_a_login_on_the_default_listener_also_protects_the_controller(tmp_path: Path) -> None:
    variables = {"KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "CONTROLLER:PLAINTEXT,PLAINTEXT:SASL_PLAINTEXT"}
    pasted = after_one_paste(tmp_path, variables)
    assert "CONTROLLER:SASL_PLAINTEXT" in pasted["KAFKA_LISTENER_SECURITY_PROTOCOL_MAP"]


def test_the_default_controller_listens_only_on_loopback(tmp_path: Path) -> None:
    with isolated_container(tmp_path, {}) as container:
        assert container.process.poll() is None, container.output
    listeners = file_properties(str(tmp_path / "config"))["listeners"]
    assert listeners == "PLAINTEXT://:9092,CONTROLLER://127.0.0.1:9093"


def test_a_controller_of_a_static_quorum_loses_the_advertised_listener_that_the_image_refuses(
    tmp_path: Path,
) -> None:
    variables = CASES["bitnami with KRaft"]["environment"] | {
        "KAFKA_CFG_PROCESS_ROLES": "controller",
        "KAFKA_CFG_LISTENERS": "CONTROLLER://:9093",
        "KAFKA_CFG_ADVERTISED_LISTENERS": "CONTROLLER://kafka:9093",
    }
    assert "KAFKA_ADVERTISED_LISTENERS" not in after_one_paste(tmp_path, variables)


def test_a_properties_file_of_the_old_image_prevents_a_paste_because_it_may_set_up_logins(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (file := tmp_path / "server.properties").write_text("listeners=SASL_SSL://:9092")
    monkeypatch.setattr("ottla.cli.toolkit.migration.advice._OLD_PROPERTIES_FILES", [str(file)])
    advice = migration_advice(CASES["bitnami with KRaft"]["environment"], mounted={})
    assert (pasted_lines(advice), "/mnt/shared/config" in advice) == ({}, True)


def test_a_node_with_roles_is_warned_of_the_variables_that_have_no_effect(tmp_path: Path) -> None:
    variables = CASES["confluent with KRaft and leftover variables"]["environment"]
    with isolated_container(tmp_path, variables) as container:
        assert "no effect: KAFKA_CFG_NUM_PARTITIONS, KAFKA_ZOOKEEPER_CONNECT" in container.output


def test_the_nodes_of_a_cluster_keep_their_quorum(tmp_path: Path) -> None:
    voters = "0@kafka-0:9093,1@kafka-1:9093,2@kafka-2:9093"
    variables = {"KAFKA_CFG_NODE_ID": "1", "KAFKA_CFG_CONTROLLER_QUORUM_VOTERS": voters}
    assert after_one_paste(tmp_path, variables)["KAFKA_CONTROLLER_QUORUM_VOTERS"] == voters


def test_ottla_start_warns_of_a_listener_beyond_loopback_without_a_login(tmp_path: Path) -> None:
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
    assert re.findall(r"The listener (.*) needs no login", log.read_text()) == ["PLAINTEXT at 0.0.0.0:9092"]
