"""Tests that the image handles variables and files like the Apache Kafka image."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from ottla.server.config.support_checks import ignored_keys
from ottla.server.node.configuration.files import read_properties_file
from tests.support.paths import ROOT


def configured(directory: Path, *variables: str, code: int = 0) -> tuple[str, str]:
    """Configure a container. Returns the output and the properties of its node."""
    config = directory / "server.properties"
    completed = subprocess.run(
        [
            *(sys.executable, "-m", "ottla", "container", "--only-configure"),
            *(f"--defaults={ROOT / 'deploy/docker/server.properties'}", f"--mounted={directory / 'mounted'}"),
            *(f"--config={config}", *variables),
        ],
        capture_output=True,
        text=True,
        env={"PATH": os.environ["PATH"], "PYTHONPATH": str(ROOT / "src")},
    )
    assert completed.returncode == code, completed.stdout + completed.stderr
    return completed.stdout, config.read_text() if config.exists() else ""


def test_a_container_defaults_to_a_combined_node_if_no_variables_are_set(tmp_path: Path) -> None:
    _, properties = configured(tmp_path)
    assert "process.roles=broker,controller" in properties


def test_variables_are_added_to_the_defaults_if_they_set_no_roles(tmp_path: Path) -> None:
    _, properties = configured(tmp_path, "KAFKA_LOG_RETENTION_HOURS=24")
    assert "process.roles=broker,controller" in properties
    assert "log.retention.hours=24" in properties


def test_variables_replace_the_defaults_if_they_set_roles(tmp_path: Path) -> None:
    _, properties = configured(
        tmp_path, "KAFKA_PROCESS_ROLES=controller", "KAFKA_NODE_ID=3", "KAFKA_LISTENERS=CONTROLLER://:9093"
    )
    assert "advertised.listeners" not in properties


def test_variables_override_a_mounted_file(tmp_path: Path) -> None:
    (tmp_path / "mounted").write_text("process.roles=broker\nnum.partitions=2")
    _, properties = configured(tmp_path, "KAFKA_NUM_PARTITIONS=5")
    assert properties.index("num.partitions=2") < properties.index("num.partitions=5")


def test_the_data_directory_is_the_image_volume_unless_a_file_or_a_variable_names_one(tmp_path: Path) -> None:
    def log_dirs(*arguments: str) -> str | None:
        configured(tmp_path, *arguments)
        return read_properties_file(str(tmp_path / "server.properties")).get("log.dirs")

    (tmp_path / "own").write_text((ROOT / "deploy/docker/server.properties").read_text() + "log.dirs=/own")
    assert log_dirs() == log_dirs("KAFKA_PROCESS_ROLES=broker") == "/var/lib/kafka/data"
    assert log_dirs(f"--mounted={tmp_path}/own") == log_dirs(f"--defaults={tmp_path}/own") == "/own"
    assert log_dirs("KAFKA_LOG_DIRS=/own") == "/own"
    assert log_dirs("KAFKA_PROCESS_ROLES=broker", "KAFKA_LOG_DIR=/own") is None
    assert log_dirs("KAFKA_LOG_DIR=/own") is None


def test_listeners_are_derived_from_advertised_listeners(tmp_path: Path) -> None:
    _, properties = configured(
        tmp_path,
        "KAFKA_PROCESS_ROLES=broker",
        "KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://broker-1:19092,PLAINTEXT_HOST://localhost:29092",
    )
    assert "listeners=PLAINTEXT://0.0.0.0:19092,PLAINTEXT_HOST://0.0.0.0:29092" in properties


def test_advertised_listeners_on_a_controller_are_rejected_as_in_kafka(tmp_path: Path) -> None:
    output, _ = configured(
        tmp_path, "KAFKA_PROCESS_ROLES=controller", "KAFKA_ADVERTISED_LISTENERS=CONTROLLER://a:1", code=1
    )
    assert output.endswith("KAFKA_ADVERTISED_LISTENERS is not supported on a KRaft controller.\nRemove it.\n")


@pytest.mark.parametrize(
    ("variables", "remedy"),
    [
        ("KAFKA_LISTENERS=9092", "Correct the KAFKA_* variable"),
        ("KAFKA_ADVERTISED_LISTENERS=SSL://a:1", "Set it to a file name"),
        ("KAFKA_ADVERTISED_LISTENERS=SSL://a:1 KAFKA_SSL_KEYSTORE_FILENAME=missing", "Mount it"),
        (
            "KAFKA_ADVERTISED_LISTENERS=SSL://a:1 KAFKA_SSL_KEYSTORE_FILENAME=/ "
            "KAFKA_SSL_KEYSTORE_CREDENTIALS=/",
            "Check the mount",
        ),
        ("--mounted=/", "Check the mount"),
        ("--config=/missing/server.properties", "Mount a writable"),
    ],
)
def test_a_rejection_ends_with_a_suggested_fix(variables: str, remedy: str, tmp_path: Path) -> None:
    output, _ = configured(tmp_path, *variables.split(), code=1)
    assert output.splitlines()[-1].startswith(remedy)


def test_the_right_name_is_suggested_for_a_misspelt_variable(tmp_path: Path) -> None:
    output, _ = configured(tmp_path, "KAFKA_CONTROLER_QUORUM_VOTERS=1@a:9093", "KAFKA_LOG4J_OPTS=x")
    assert "no configuration for KAFKA_CONTROLER_QUORUM_VOTERS" in output
    assert "Did you mean KAFKA_CONTROLLER_QUORUM_VOTERS?" in output
    assert output.count("Did you mean") == 1


def test_no_default_setting_in_the_image_is_ignored() -> None:
    assert not list(ignored_keys(read_properties_file(str(ROOT / "deploy/docker/server.properties"))))
