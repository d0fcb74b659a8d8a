"""Tests for the Docker commands in the documentation. They require a Docker engine."""

import os
import re
import subprocess
from collections.abc import Iterable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

import pytest

from ottla.cli.container.migration.advice import GENERATED
from tests.docs.deployment import shell
from tests.docs.page import Block, blocks
from tests.docs.page_runner import PageRunner
from tests.docs.test_connecting import ON_THE_BRIDGE, ROUND_TRIP
from tests.support.oracle.apache_kafka import KAFKA_LIB
from tests.support.oracle.ports import free_ports
from tests.support.paths import FRAMEWORKS, ROOT
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.slow, pytest.mark.alone, pytest.mark.needs("docker")]

README = list(blocks(ROOT / "README.md"))
IMAGE_PAGE = list(blocks(ROOT / "docs/operations/image.md"))
IMAGE_SOURCES = "PYTHONPATH=/opt/kafka/src"
VOLUME_PATHS = (
    *("/bitnami", "/bitnami/kafka", "/bitnami/kafka/data"),
    *("/var/lib/kafka", "/var/lib/kafka/data", "/tmp/kafka-logs", "/tmp/kraft-combined-logs"),
)
IN_JAVA = """
import java.util.Map;
import org.apache.kafka.clients.admin.Admin;
import org.testcontainers.kafka.KafkaContainer;
import org.testcontainers.utility.DockerImageName;

class Example {
    static void connectTo(String bootstrap) throws Exception {
        try (var admin = Admin.create(Map.of("bootstrap.servers", bootstrap))) {
            admin.describeCluster().nodes().get();
        }
    }

    public static void main(String[] arguments) throws Exception {
%s
    }
}
"""
IN_PYTHON = """
from confluent_kafka.admin import AdminClient

def connect_to(bootstrap):
    AdminClient({"bootstrap.servers": bootstrap}).list_topics(timeout=60)

%s
"""


def run(*command: str | Path, within: Path = ROOT) -> str:
    completed = subprocess.run(command, cwd=within, capture_output=True, text=True, timeout=600)
    assert completed.returncode == 0, completed.stdout + completed.stderr
    return completed.stdout


def run_docker_blocks(page: Iterable[Block], runner: PageRunner) -> None:
    try:
        for block in page:
            if block.note == "needs docker":
                runner.run_block(block)
    finally:
        runner.close()


@contextmanager
def container(*arguments: str) -> Iterator[str]:
    """Yield the id of the container of `docker run ARGUMENTS`."""
    name = run("docker", "run", "--detach", "--health-interval=2s", *arguments).strip()
    try:
        yield name
    finally:
        run("docker", "rm", "--force", "--volumes", name)


def expect_healthy(name: str) -> None:
    wait_until(
        lambda: run("docker", "inspect", "--format={{.State.Health.Status}}", name),
        equals="healthy\n",
        interval_s=1,
        details=lambda: run("docker", "logs", name),
    )


def test_the_image_works_when_built_from_a_checkout_readable_only_by_its_owner(tmp_path: Path) -> None:
    context = "Dockerfile .dockerignore LICENSE NOTICE pyproject.toml bin deploy requirements src tools"
    run("cp", "-R", *context.split(), tmp_path)
    shell("find bin src deploy -name certificates -prune -o -exec chmod a=,u=rwX {} +", tmp_path)
    with container(run("docker", "build", "--quiet", tmp_path).strip()) as name:
        expect_healthy(name)
        run(
            "docker",
            "exec",
            "--user=4711",
            name,
            "kafka-topics",
            "--bootstrap-server=localhost:9092",
            "--list",
        )


@pytest.mark.usefixtures("image")
@pytest.mark.parametrize("root", ["--read-only=false", "--read-only"])
def test_all_roles_start_in_any_order_as_any_user(root: str) -> None:
    with ExitStack() as stack:
        network = stack.enter_context(container("--health-cmd=true", "ottla", "sleep", "infinity"))
        options = (root, "--user=4711:4711", "--cap-drop=ALL", f"--network=container:{network}", "ottla")
        registry, *others = (
            stack.enter_context(container(*options, "ottla", *command.split()))
            for command in ("registry", "connect start", "console")
        )
        wait_until(lambda: "Waiting for the cluster" in run("docker", "logs", registry), interval_s=1)
        node = stack.enter_context(container(*options))
        for name in (node, registry, *others):
            expect_healthy(name)
        run("docker", "kill", node)
        assert "can't read its topic" in run("docker", "exec", registry, "sh", "-c", "! ottla health 2>&1")


def loaded_builds(name: str) -> set[str]:
    """Return the folders below `build/` from which a container's main process has loaded compiled code."""
    return set(re.findall(r"/opt/kafka/build/(\w+)/", run("docker", "exec", name, "cat", "/proc/1/maps")))


@pytest.mark.usefixtures("image")
def test_only_nodes_load_the_wide_build() -> None:
    with (
        container("ottla") as node,
        container(f"--network=container:{node}", "ottla", "ottla", "console") as console,
        container("--env=OTTLA_INTERPRETED=1", "ottla") as interpreted,
    ):
        for name in (node, console, interpreted):
            expect_healthy(name)

        assert list(map(loaded_builds, (node, console, interpreted))) == [{"nodes"}, {"compiled"}, set()]
        assert run("docker", "logs", node).count("The request path is compiled") == 1


@pytest.mark.usefixtures("image")
@pytest.mark.parametrize("variable", ["A=b", "KAFKA_LOG_DIRS=/var/lib/kafka/data"])
def test_a_node_warns_if_it_has_no_named_volume(variable: str) -> None:
    with container(f"--env={variable}", "ottla") as name:
        expect_healthy(name)
        assert "has no named volume" in run("docker", "logs", name)


@pytest.mark.usefixtures("image")
def test_a_controller_listening_on_all_interfaces_bootstraps_a_dynamic_quorum() -> None:
    variables = {
        "NODE_ID": "1",
        "PROCESS_ROLES": "controller",
        "LISTENERS": "CONTROLLER://:9093",
        "CONTROLLER_LISTENER_NAMES": "CONTROLLER",
        "CONTROLLER_QUORUM_BOOTSTRAP_SERVERS": "first:9093",
        "CONTROLLER_QUORUM_AUTO_JOIN_ENABLE": "true",
    }
    options = [f"--env=KAFKA_{name}={value}" for name, value in variables.items()]
    with container("--hostname=first", *options, "ottla") as name:
        expect_healthy(name)


@pytest.mark.usefixtures("image")
def test_common_compose_health_checks_work() -> None:
    directories = ("/usr/bin/", "/opt/bitnami/kafka/bin/", "")
    with container("ottla") as name:
        expect_healthy(name)
        run("docker", "exec", name, "nc", "-z", "localhost", "9092")
        for tool in ("/usr/bin/kafka-topics", *(f"{directory}kafka-topics.sh" for directory in directories)):
            run("docker", "exec", name, tool, "--bootstrap-server", "localhost:9092", "--list")


@pytest.mark.usefixtures("image")
@pytest.mark.parametrize("path", VOLUME_PATHS)
def test_a_new_container_finds_its_topics_on_a_volume_at_a_conventional_path(path: str) -> None:
    volume = f"ottla-test-{os.getpid()}"
    topics = ("kafka-topics", "--bootstrap-server=localhost:9092", "--topic=vitals")
    try:
        for action in ("--create", "--describe"):
            with container(f"--volume={volume}:{path}", "ottla") as name:
                expect_healthy(name)
                run("docker", "exec", name, *topics, action)
                assert "has no named volume" not in run("docker", "logs", name)
    finally:
        run("docker", "volume", "rm", volume)


@pytest.mark.usefixtures("image")
def test_a_node_reports_the_owner_of_an_unwritable_volume() -> None:
    command = "docker run --rm --tmpfs=/var/lib/kafka/data:uid=1001,mode=755 ottla"
    assert 'user: "1001"' in shell(command, ROOT, succeeds=False).splitlines()[-1]


@pytest.mark.usefixtures("image")
def test_a_node_ignores_user_scripts_at_the_wurstmeister_path(tmp_path: Path) -> None:
    with container(f"--volume={tmp_path}:/kafka:ro", "ottla") as name:
        expect_healthy(name)


@pytest.mark.usefixtures("image")
@pytest.mark.parametrize(("mode", "log_dir"), [("rw", "/kafka/kafka-logs"), ("ro", "/var/lib/kafka/data")])
def test_the_suggested_config_uses_the_wurstmeister_path_unless_it_is_read_only(
    mode: str, log_dir: str, tmp_path: Path
) -> None:
    options = (f"--volume={tmp_path}:/kafka:{mode}", "--env=KAFKA_ZOOKEEPER_CONNECT=zookeeper:2181")
    with container(*options, "ottla") as name:
        run("docker", "wait", name)
        assert f'KAFKA_LOG_DIRS: "{log_dir}"' in run("docker", "logs", name)


@pytest.mark.usefixtures("image")
@pytest.mark.parametrize("directory", ["/bitnami/kafka", "/opt/bitnami/kafka", "/opt/kafka"])
def test_properties_at_an_old_path_are_neither_ignored_nor_overwritten(
    directory: str, tmp_path: Path
) -> None:
    (file := tmp_path / "server.properties").write_text(text := "listeners=SASL_PLAINTEXT://:9092")
    file.chmod(0o666)
    with container(f"--volume={file}:{directory}/config/server.properties", "ottla") as name:
        wait_until(lambda: "/mnt/shared/config" in run("docker", "logs", name), interval_s=1)
        assert (run("docker", "wait", name), file.read_text()) == ("1\n", text)


@pytest.mark.usefixtures("image")
def test_a_node_with_roles_warns_about_a_mounted_properties_file_and_leaves_it_intact(tmp_path: Path) -> None:
    (file := tmp_path / "server.properties").write_bytes(content := GENERATED + b"num.partitions=3")
    file.chmod(0o666)
    with_roles = f"--volume={ROOT}/deploy/docker/server.properties:/mnt/shared/config/server.properties:ro"
    with container(with_roles, f"--volume={file}:/opt/kafka/config/server.properties", "ottla") as name:
        expect_healthy(name)
        assert "server.properties has no effect" in run("docker", "logs", name)
    assert file.read_bytes() == content


@pytest.mark.usefixtures("image")
def test_a_container_restarts_with_the_properties_it_generated() -> None:
    with container("ottla") as name:
        expect_healthy(name)
        run("docker", "restart", name)
        expect_healthy(name)


@pytest.mark.usefixtures("image")
@pytest.mark.parametrize(
    "script", ["/etc/confluent/docker/run", "/opt/bitnami/scripts/kafka/run.sh", "start-kafka.sh"]
)
def test_a_start_script_from_another_image_runs_the_node(script: str) -> None:
    with container("ottla", "sh", "-c", script) as name:
        expect_healthy(name)


@pytest.mark.usefixtures("image")
def test_the_image_includes_all_connector_libraries() -> None:
    libraries = "Crypto, botocore, obstore, paho.mqtt.client, psycopg, pyarrow.parquet, pymysql, sqlalchemy"
    run("docker", "run", "--rm", "ottla", "python3", "-c", f"import {libraries}")


def test_the_documented_commands_build_and_start_the_image() -> None:
    name = f"ottla-docs-{os.getpid()}"

    def with_unique_name_and_port(text: str) -> str:
        return re.sub(r"(--name|exec) kafka ", rf"\1 {name} ", text).replace(":9092:9092", "::9092")

    try:
        run_docker_blocks(IMAGE_PAGE, PageRunner(ROOT, with_unique_name_and_port, timeout_s=600))
    finally:
        run("docker", "rm", "--force", "--volumes", name)


@pytest.mark.needs("docker-compose")
@pytest.mark.usefixtures("image")
def test_the_development_stack_serves_its_topics_and_the_registry(tmp_path: Path) -> None:
    kafka_port, registry_port = free_ports(2)
    files = {block.note.removeprefix("saved as "): block.text for block in IMAGE_PAGE}
    compose = files["compose.yaml"].replace("127.0.0.1:8081", f"127.0.0.1:{registry_port}")
    (tmp_path / "compose.yaml").write_text(re.sub("(127.0.0.1|localhost):9092", rf"\1:{kafka_port}", compose))

    def topics_after_up(listed: str) -> set[str]:
        (tmp_path / "topics.yaml").write_text(listed)
        (tmp_path / "topics.yaml").chmod(0o644)
        run("docker-compose", "up", "-d", "--wait", within=tmp_path)
        listing = run(ROOT / "bin/kafka-topics.sh", f"--bootstrap-server=localhost:{kafka_port}", "--list")
        return {name for name in listing.split() if not name.startswith("_")}

    try:
        assert topics_after_up(files["topics.yaml"]) == {"admissions", "patients"}
        assert shell(f"curl -s --noproxy '*' localhost:{registry_port}/subjects", tmp_path) == "[]"
        in_a_service = ("docker-compose", "run", "--rm", "--no-deps", "-T", "topics")
        run(*in_a_service, "ottla", "schemas", "list", "--registry=http://registry:8081", within=tmp_path)

        edited = files["topics.yaml"].replace("admissions", "vitals")
        assert topics_after_up(edited) == {"admissions", "patients", "vitals"}
        run("docker-compose", "down", within=tmp_path)
        assert topics_after_up(files["topics.yaml"]) == {"admissions", "patients", "vitals"}
    finally:
        run("docker-compose", "down", "--volumes", within=tmp_path)


@pytest.fixture
def composed(tmp_path: Path) -> Iterator[Path]:
    """A directory with the compose files, changed to free ports of this machine."""
    text = (ROOT / "compose.yaml").read_text().replace("build: .", f"build: {ROOT}")
    for port, free in zip(("29092", "39092", "49092"), free_ports(3), strict=True):
        text = text.replace(port, str(free))
    (tmp_path / "compose.yaml").write_text(text)
    yield tmp_path
    run("docker-compose", "down", "--volumes", within=tmp_path)


@pytest.mark.needs("docker-compose")
def test_pasted_compose_commands_work_even_if_two_brokers_start_late(composed: Path) -> None:
    late = "{command: [sh, -c, 'sleep 25; exec /etc/kafka/docker/run']}"
    (composed / "compose.override.yaml").write_text(f"services: {{broker-2: {late}, broker-3: {late}}}")
    runner = PageRunner(composed, lambda text: text, timeout_s=600)
    run_docker_blocks(README, runner)
    wait_until(lambda: run("docker-compose", "ps", within=composed).count("(healthy)"), equals=6)


@pytest.mark.needs("docker-compose")
def test_the_readme_topic_survives_a_killed_broker_and_the_removal_of_all_containers(composed: Path) -> None:
    topic = "--bootstrap-server broker-1:19092,broker-2:19092,broker-3:19092 --topic ejemplo"

    def write_and_read(keys: str, total: int) -> list[str]:
        lines = "".join(f"{key}\\t{key}\\n" for key in keys)
        producer = f"kafka-console-producer.sh {topic} --reader-property parse.key=true --sync"
        shell(f"printf '{lines}' | docker exec -i broker-1 {producer}", composed)
        consumer = f"kafka-console-consumer.sh {topic} --from-beginning --max-messages {total}"
        return sorted(run("docker", "exec", "broker-1", *consumer.split()).split())

    run_docker_blocks(README, PageRunner(composed, lambda text: text, timeout_s=600))
    assert run("docker", "port", "broker-1").startswith("9092/tcp -> 127.0.0.1:")

    run("docker", "kill", "broker-2")
    assert write_and_read("abcdefg", total=8) == [*"abcdefg", "hola"]  # these keys reach all partitions

    run("docker-compose", "down", within=composed)
    run("docker-compose", "up", "-d", within=composed)
    assert write_and_read("z", total=9) == [*"abcdefg", "hola", "z"]


@pytest.mark.needs("docker-compose")
@pytest.mark.usefixtures("image")
def test_a_service_from_another_compose_file_joins_the_cluster(composed: Path) -> None:
    recipes = blocks(ROOT / "docs/clients/connecting.md")
    [text] = [block.text for block in recipes if block.language == "yaml" and "ottla_default" in block.text]
    (project := composed / f"own-service-{os.getpid()}").mkdir()
    text = text.replace("ottla_default", f"{composed.name}_default").replace("build: .", "image: ottla")
    (project / "compose.yaml").write_text(text)
    run("docker-compose", "up", "-d", within=composed)
    program = ROUND_TRIP.format("$KAFKA_BOOTSTRAP_SERVERS")
    command = ("sh", "-c", f"{IMAGE_SOURCES} python3 <<END{program}END")
    try:
        assert "bed 7" in run("docker-compose", "run", "--rm", "-T", "app", *command, within=project)
    finally:
        run("docker-compose", "down", within=project)


@pytest.mark.usefixtures("image")
def test_a_container_connects_to_a_node_on_the_host_network() -> None:
    bridge = run("docker", "network", "inspect", "bridge", "--format={{(index .IPAM.Config 0).Gateway}}")
    local_port, bridge_port = free_ports(2)
    address = f"{bridge.strip()}:{bridge_port}"
    start = ON_THE_BRIDGE.replace("bin/ottla start", f"ottla start --temporary --port {local_port}")
    start = start.replace("localhost:9092", f"localhost:{local_port}").replace("172.17.0.1:9094", address)
    with container("--network=host", "ottla", "sh", "-c", start) as name:
        wait_until(lambda: "is ready" in shell(f"docker logs {name} 2>&1", ROOT), interval_s=1)
        client = ("docker", "run", "--rm", f"--env={IMAGE_SOURCES}", "ottla")
        assert "bed 7" in run(*client, "python3", "-c", ROUND_TRIP.format(address))


@pytest.mark.needs("docker-compose")
def test_a_broken_broker_fails_the_command_but_the_other_nodes_start(composed: Path) -> None:
    (composed / "compose.override.yaml").write_text("services: {broker-2: {command: ['false']}}")
    assert "broker-2" in shell("docker-compose up -d", composed, succeeds=False)
    wait_until(
        lambda: run("docker-compose", "ps", within=composed).count("(healthy)"), equals=5, interval_s=1
    )


@pytest.mark.needs("kafka", "peer-testcontainers")
@pytest.mark.usefixtures("image")
def test_the_image_starts_under_testcontainers_for_java(tmp_path: Path) -> None:
    [snippet] = [block.text for block in IMAGE_PAGE if block.language == "java"]
    (tmp_path / "Example.java").write_text(IN_JAVA % snippet)
    run("java", "-cp", f"{KAFKA_LIB}/*:{ROOT}/build/peers/testcontainers/*", tmp_path / "Example.java")


@pytest.mark.needs("frameworks")
@pytest.mark.usefixtures("image")
def test_the_image_starts_under_testcontainers_for_python() -> None:
    [snippet] = [block.text for block in IMAGE_PAGE if block.language == "python"]
    run(FRAMEWORKS / "bin/python", "-c", IN_PYTHON % snippet)
