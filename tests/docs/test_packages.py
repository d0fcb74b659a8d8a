"""Tests that Ottla works in a fresh environment without a checkout: the base package as a client, and each
extra on its own.

The slow variant of each test installs the wheel. The fast variant links the same packages from this
environment.
"""

import json
import re
import subprocess
import sys
from collections.abc import Callable, Iterable, Iterator
from contextlib import closing
from functools import cache
from pathlib import Path
from urllib.request import Request, urlopen

import pytest

from ottla.cli.catalogue import OWN_MODULES, TOOL_MODULES
from ottla.client.blocking import Admin
from ottla.testing import Kafka, broker
from tests.docs.environments import install, link
from tests.docs.page import Block, blocks
from tests.docs.page_runner import PageRunner, Terminal
from tests.docs.test_installation import run
from tests.docs.test_pages import SKIPPED_NOTES, with_free_ports
from tests.support.oracle.ports import free_ports
from tests.support.paths import ROOT
from tests.support.secured import SCRAM, secured_node
from tests.support.waiting import wait_until

Environments = Callable[[str], Path]
"""Returns a directory whose `.venv` has Ottla with this extra. The empty text is the base package."""

EXAMPLES = [
    *(block for block in blocks(ROOT / "README.md") if block.note not in SKIPPED_NOTES),
    *blocks(ROOT / "tests/docs/streams_and_connect.md"),
]
CLIENTS = """
import json
from ottla.client.blocking import Admin, Consumer, Producer

for number, access in enumerate(json.load(open("access.json"))):
    topic = f"topic-{number}"
    with Admin(**access) as admin:
        admin.create_topic(topic, 1)
    for compression in ("gzip", "snappy", "lz4", "zstd"):
        with Producer(compression_type=compression, **access) as producer:
            producer.send(topic, compression * 100)
    with Consumer(topic, group_id=topic, auto_offset_reset="earliest", **access) as consumer:
        print(*(next(consumer).value[:3].decode() for _ in range(4)))
"""
WORD_COUNT = """
from ottla.streams import App, Topic

lines, totals = Topic("lines", value=str), Topic("totals", key=str, value=int)
app = App("word-count", bootstrap_servers="{bootstrap}", state_dir="state")
app.stream(lines).flat_map_values(str.split, value=str).group_by(str.lower, key=str).count("n").to(totals)

def test_words_are_counted(streams_driver):
    driver = streams_driver(app)
    driver.send(lines, "Hello hello")
    assert driver.read(totals)[-1] == ("hello", 2)

if __name__ == "__main__":
    app.main()
"""
SCHEMAS = {"AVRO": '"string"', "JSON": "{}", "PROTOBUF": 'syntax = "proto3"; message Bed { int32 n = 1; }'}
TWO_VERSIONS = """
import json, sys
from ottla.client.schemas import SchemaRegistry
from ottla.client.schemas.schema import ResolvedSchema

registry = SchemaRegistry("mock://")
for schema in ({"enum": ["a"]}, {"type": "string", sys.argv[1]: "a"}):
    registry.register_blocking("beds", ResolvedSchema("JSON", json.dumps(schema)))
"""
FIXTURES = {
    "kafka": "server",
    "kafka_process": "server",
    "kafka_topic": "server",
    "schema_registry_url": "server",
    "streams_driver": "streams",
}


@pytest.fixture(scope="module")
def packages(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The folder with the source archive, and the wheel that was built from it."""
    directory = tmp_path_factory.mktemp("dist")
    subprocess.run([sys.executable, "-m", "build", "--outdir", directory, ROOT], check=True)
    return directory


@pytest.fixture(scope="module", params=["linked", pytest.param("installed", marks=pytest.mark.slow)])
def with_extra(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Environments:
    wheels = list(request.getfixturevalue("packages").glob("*.whl")) if request.param == "installed" else []

    @cache
    def environment(extra: str) -> Path:
        directory = tmp_path_factory.mktemp(extra or "base")
        if wheels:
            install(directory, wheels[0], extra)
        else:
            link(directory, extra)
        return directory

    return environment


@pytest.fixture
def node() -> Iterator[Kafka]:
    with broker() as running:
        yield running


def run_blocks(chosen: Iterable[Block], directory: Path, bootstrap: str | None = None) -> None:
    """Run example blocks with the installed `ottla`, and with the node at `bootstrap`, if given."""
    adapt = with_free_ports()

    def without_checkout(text: str) -> str:
        text = re.sub(r'make start ARGS="(.*)"', r"ottla start \1", adapt(text))
        text = text.replace("bin/kafka-console-consumer.sh", "ottla console-consumer")
        if bootstrap is not None:
            text = text.replace(adapt("localhost:9092"), bootstrap)
        return text.replace("bin/ottla", "ottla")

    with closing(PageRunner(directory, without_checkout)) as runner:
        for block in chosen:
            runner.run_block(block)


def examples_from(first: str, count: int) -> list[Block]:
    """Return `count` example blocks, starting with the one that contains the text `first`."""
    [start] = [index for index, block in enumerate(EXAMPLES) if first in block.text]
    return EXAMPLES[start : start + count]


def failure(command: str, directory: Path) -> list[str]:
    """Return the lines of a command that must exit with 1."""
    return run(f"{command} 2>&1 && exit 2 || test $? = 1", directory).splitlines()


def advice(extra: str) -> re.Pattern[str]:
    return re.compile(rf"The Python package \w+ is missing\. .*pip install .*'ottla\[{extra}\]'$")


@pytest.mark.slow
@pytest.mark.parametrize("pattern", ["*.whl", "*.tar.gz"])
def test_each_built_package_can_start_a_node_and_run_the_readme_examples(
    packages: Path, pattern: str, tmp_path: Path
) -> None:
    [package] = packages.glob(pattern)
    install(tmp_path, package, "server,streams,connect")
    run_blocks(EXAMPLES, tmp_path)


def test_the_base_package_runs_the_readme_producer_and_consumer(
    with_extra: Environments, node: Kafka
) -> None:
    run_blocks(examples_from("import Consumer, Producer", 2), with_extra(""), node.bootstrap)


def test_the_base_package_supports_all_codecs_with_scram_and_with_certificates(
    with_extra: Environments, tmp_path: Path
) -> None:
    directory = with_extra("")
    with secured_node(tmp_path, "ottla") as node:
        login = {"security_protocol": "SASL_SSL", "sasl_username": "ana", "sasl_password": "secret"}
        keys = {"security_protocol": "SSL", "ssl_keystore_location": str(node.certificates.client)}
        ways = [{"bootstrap_servers": node.sasl, "sasl_mechanism": name, **login} for name in SCRAM]
        ways.append({"bootstrap_servers": node.tls, **keys})
        (directory / "access.json").write_text(json.dumps([way | node.trust for way in ways]))
        (directory / "clients.py").write_text(CLIENTS)
        assert run(".venv/bin/python clients.py", directory) == "gzi sna lz4 zst\n" * 3


def test_the_streams_extra_runs_an_application_and_its_tests(with_extra: Environments, node: Kafka) -> None:
    directory = with_extra("streams")
    run_blocks(examples_from("TopologyTestDriver", 2), directory)
    (directory / "words.py").write_text(WORD_COUNT.format(bootstrap=node.bootstrap))
    assert "2 passed" in run(".venv/bin/python -m pytest --streams-seeds 1 words.py", directory)
    with Admin(bootstrap_servers=node.bootstrap) as admin:
        admin.create_topic("lines", 1)
        admin.create_topic("totals", 1)
    node.produce("lines", b"Hello")
    with closing(Terminal(directory)) as terminal:
        terminal.leave_running("python words.py run\n")
        assert node.read("totals", 1, timeout_ms=60_000)[0].key == b"hello", terminal.output()


def test_the_schemas_extra_compares_json_schemas_unless_pattern_matching_is_needed(
    with_extra: Environments,
) -> None:
    directory = with_extra("schemas")
    (directory / "versions.py").write_text(TWO_VERSIONS)
    run(".venv/bin/python versions.py title", directory)
    assert advice("server").search(failure(".venv/bin/python versions.py pattern", directory)[-1])


def test_the_schemas_extra_does_not_start_a_partly_working_test_broker(with_extra: Environments) -> None:
    code = "from ottla.testing import broker"
    assert advice("server").search(failure(f".venv/bin/python -c '{code}'", with_extra("schemas"))[-1])


def test_the_connect_extra_runs_the_worker_and_its_commands(with_extra: Environments, node: Kafka) -> None:
    run_blocks(examples_from("ottla connect start", 4), with_extra("connect"), node.bootstrap)


def test_the_server_extra_runs_a_node_with_its_console_and_registry(with_extra: Environments) -> None:
    port, console, registry = free_ports(3)
    with closing(Terminal(with_extra("server"))) as terminal:
        ports = f"--port {port} --console-port {console} --registry-port {registry}"
        terminal.leave_running(f"ottla start --temporary {ports}\n")
        wait_until(lambda: "is ready" in terminal.output(), details=terminal.output)
        with urlopen(f"http://localhost:{console}/", timeout=60) as page:
            assert b"<html" in page.read()
        for kind, schema in SCHEMAS.items():
            body = json.dumps({"schemaType": kind, "schema": schema}).encode()
            url = f"http://localhost:{registry}/subjects/{kind}/versions"
            with urlopen(Request(url, body, {"Content-Type": "application/json"}), timeout=60) as answer:
                assert "id" in json.load(answer)


def test_the_server_extra_includes_the_test_broker(with_extra: Environments) -> None:
    names = ", ".join(name for name, extra in FIXTURES.items() if extra == "server")
    directory = with_extra("server")
    (directory / "test_brokers.py").write_text(f"def test_it({names}):\n    kafka_process.topic()\n")
    assert "1 passed" in run(".venv/bin/python -m pytest test_brokers.py", directory)


def test_the_server_extra_can_import_all_commands(with_extra: Environments) -> None:
    modules = ", ".join((OWN_MODULES | TOOL_MODULES).values())
    run(f".venv/bin/python -c 'import {modules}'", with_extra("server"))


@pytest.mark.parametrize(
    ("installed", "command", "extra"),
    [
        ("", "", "server"),
        ("", "start --temporary", "server"),
        ("", "server-start missing.properties", "server"),
        ("", "connect start", "connect"),
        ("streams", "connect", "connect"),
        ("connect", "start --temporary", "server"),
        ("connect", "console", "server"),
        ("connect", "registry", "server"),
        ("connect", "apply missing.yaml", "server"),
    ],
)
def test_a_command_without_its_extra_prints_one_line(
    with_extra: Environments, installed: str, command: str, extra: str
) -> None:
    [line] = failure(f".venv/bin/ottla {command}", with_extra(installed))
    assert advice(extra).search(line)


@pytest.mark.parametrize(
    ("statement", "extra"),
    [
        ("import ottla.streams", "streams"),
        ("import ottla.testing.streams", "streams"),
        ("from ottla.testing import broker", "server"),
        ("from ottla.testing import schema_registry", "server"),
        ("import ottla.client.schemas", "schemas"),
        ("import ottla.client.tracing", "tracing"),
    ],
)
def test_an_import_error_for_a_missing_extra_ends_with_the_install_command(
    with_extra: Environments, statement: str, extra: str
) -> None:
    assert advice(extra).search(failure(f".venv/bin/python -c '{statement}'", with_extra(""))[-1])


def test_the_base_package_loads_the_plugin_and_each_fixture_names_its_extra(with_extra: Environments) -> None:
    directory = with_extra("")
    tests = [f"def test_{name}({name}): pass" for name in FIXTURES]
    (directory / "test_fixtures.py").write_text("\n".join([*tests, "def test_no_fixture(): pass"]))
    lines = failure(".venv/bin/python -m pytest -q -rN --streams-seeds 0 test_fixtures.py", directory)
    assert lines[-1].startswith(f"1 passed, {len(FIXTURES)} errors")
    reports = [line for line in lines[1:-1] if not line.startswith(("_", "="))]
    assert all(advice(extra).match(line) for extra, line in zip(FIXTURES.values(), reports, strict=True))


@pytest.mark.slow
def test_the_suggested_command_installs_the_extra(packages: Path, tmp_path: Path) -> None:
    install(tmp_path, next(packages.glob("*.whl")), "")
    [line] = failure(".venv/bin/ottla connect --help", tmp_path)
    run(f"{line.partition(' with: ')[2]} && .venv/bin/ottla connect --help", tmp_path)
