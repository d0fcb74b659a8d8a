"""Tests that a node in a user's own compose file keeps its data. They require a Docker engine."""

import json
import re
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.docs.deployment import shell
from tests.docs.test_docker import IMAGE_PAGE, run
from tests.support.paths import ROOT
from tests.support.released import FIRST_RELEASE

pytestmark = [
    pytest.mark.slow,
    pytest.mark.alone,
    pytest.mark.needs("docker", "docker-compose"),
    pytest.mark.usefixtures("image"),
]

WITH_ROLES = {
    "KAFKA_NODE_ID": "1",
    "KAFKA_PROCESS_ROLES": "broker,controller",
    "KAFKA_LISTENERS": "PLAINTEXT://:9092,CONTROLLER://:9093",
    "KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT://localhost:9092",
    "KAFKA_CONTROLLER_LISTENER_NAMES": "CONTROLLER",
    "KAFKA_CONTROLLER_QUORUM_VOTERS": "1@localhost:9093",
}


class Project:
    """A compose file with a single node, in the service `kafka`."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory

    def write(self, image: str = "ottla", volume_at: str = "", **variables: str) -> None:
        service = {
            "image": image,
            "environment": variables,
            "volumes": [f"data:{volume_at}"] if volume_at else [],
            "healthcheck": {"interval": "1s"},
        }
        content = {"services": {"kafka": service}, "volumes": {"data": None}}
        (self.directory / "compose.yaml").write_text(json.dumps(content))

    def compose(self, arguments: str) -> str:
        return run("docker-compose", *arguments.split(), within=self.directory)

    def start_and_write_a_record(self) -> None:
        self.compose("up -d --wait")
        producer = "kafka-console-producer.sh --bootstrap-server localhost:9092 --topic beds --sync"
        shell(f"echo 'bed 7' | docker-compose exec -T kafka {producer}", self.directory)

    def has_the_record(self) -> bool:
        topics = self.compose("exec -T kafka kafka-topics.sh --bootstrap-server localhost:9092 --list")
        return "beds" in topics and "bed 7" in self.compose("exec -T kafka ottla tail beds --no-follow")


@pytest.fixture
def project(tmp_path: Path) -> Iterator[Project]:
    project = Project(tmp_path)
    yield project
    project.compose("down --volumes")


@pytest.fixture(scope="module")
def released_image() -> str:
    name = f"ottla:{FIRST_RELEASE.version}"
    if subprocess.run(["docker", "image", "inspect", name], capture_output=True).returncode:
        shell(f"git archive {FIRST_RELEASE.commit} | docker build -t {name} -", ROOT)
    return name


@pytest.mark.parametrize("variables", [{}, WITH_ROLES], ids=["without_roles", "with_roles"])
def test_a_recreated_container_keeps_its_data_without_a_named_volume(
    project: Project, variables: dict[str, str]
) -> None:
    project.write(**variables)
    project.start_and_write_a_record()

    project.compose("up -d --wait --force-recreate")
    assert project.has_the_record()
    assert "`docker compose down`" in project.compose("logs")


def test_a_changed_cluster_id_names_a_command_that_starts_a_new_cluster(project: Project) -> None:
    project.write()
    project.start_and_write_a_record()

    project.write(CLUSTER_ID="MkU3OEVBNTcwNTJENDM2Qg")
    shell("docker-compose up -d --wait", project.directory, succeeds=False)
    [suggested] = re.findall(r"`docker compose (.*--renew-anon-volumes.*)`", project.compose("logs"))

    project.compose(suggested.replace("SERVICE", "--wait kafka"))
    assert not project.has_the_record()


@pytest.mark.needs("release")
@pytest.mark.parametrize(
    ("volume_at", "variables"),
    [
        ("/tmp", {}),
        ("/tmp", WITH_ROLES),
        ("/tmp/kafka-logs", WITH_ROLES),
        ("/tmp/kraft-combined-logs", {}),
        ("/tmp/kraft-combined-logs", {"KAFKA_LOG_DIR": "/var/lib/kafka/ignored"}),
        ("/var/lib/kafka", WITH_ROLES),
        ("/var/lib/kafka/data", {}),
    ],
)
def test_the_image_finds_the_data_of_the_first_release(
    project: Project, released_image: str, volume_at: str, variables: dict[str, str]
) -> None:
    project.write(released_image, volume_at, **variables)
    project.start_and_write_a_record()

    project.write("ottla", volume_at, **variables)
    project.compose("up -d --wait")
    assert project.has_the_record()


@pytest.mark.needs("release")
@pytest.mark.parametrize(
    ("is_released", "directory"), [(True, "/tmp/kafka-logs"), (False, "/var/lib/kafka/data")]
)
def test_the_documented_commands_move_the_data_to_a_named_volume(
    project: Project, released_image: str, is_released: bool, directory: str
) -> None:
    [commands] = [block.text for block in IMAGE_PAGE if "compose cp" in block.text]
    project.write(released_image if is_released else "ottla", **WITH_ROLES)
    project.start_and_write_a_record()
    assert f"WARNING: {directory} has no" in project.compose("logs")

    project.write("ottla", "/var/lib/kafka/data", **WITH_ROLES)
    shell(f"node=kafka directory={directory}\n{commands}", project.directory)
    project.compose("down")
    project.compose("up -d --wait")
    assert project.has_the_record()
