"""However people save a file, every reader returns the same result, or an error that names the cause."""

import asyncio
import json
import re
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import chdir, redirect_stderr, redirect_stdout
from io import StringIO
from pathlib import Path
from typing import NamedTuple

import pytest

from ottla.cli.clients import client_properties
from ottla.cli.commands.connect.apply import _read_directory
from ottla.cli.connect_worker import files as connect_files
from ottla.cli.container.secrets import use_secrets
from ottla.cli.group_tools import csv_plan
from ottla.cli.java.exceptions import JavaException, format_stack_trace
from ottla.cli.kafka.reassign_partitions import plan_file
from ottla.cli.main import run
from ottla.client.configuring.properties import with_properties
from ottla.config.providers import resolve_variables
from ottla.net.jaas_file import login_modules
from ottla.operations.apply.change import ApplyRefused
from ottla.operations.apply.files import Files
from ottla.server.node.configuration.files import environment_properties, read_properties_file
from ottla.testing import Kafka, broker, schema_registry
from ottla.web.local_authenticators import PasswordFile
from ottla.web.users import Credentials
from tests.support.paths import ROOT
from tests.support.standard_input import standard_input

WARD = "Cardiología"
PROPERTIES = f"name=beds\n# The ward.\nclient.id={WARD}\n"
PROVIDER = "org.apache.kafka.common.config.provider.{}ConfigProvider"
REFUSALS = (ValueError, JavaException, ApplyRefused)
LINES = f"ana\nluis\n{WARD}\n"

READABLE: dict[str, Callable[[str], bytes]] = {
    "UTF-8": str.encode,
    "byte order mark": lambda text: text.encode("utf-8-sig"),
    "CRLF": lambda text: text.replace("\n", "\r\n").encode(),
    "CR": lambda text: text.replace("\n", "\r").encode(),
    "no final line break": lambda text: text.rstrip("\n").encode(),
    "blank lines": lambda text: text.replace("\n", "\n\n").encode(),
}
UNREADABLE: dict[str, Callable[[str], bytes]] = {
    "cp1252": lambda text: text.encode("cp1252"),
    "cp1252 with CRLF": lambda text: text.replace("\n", "\r\n").encode("cp1252"),
    "UTF-16 from PowerShell": lambda text: text.replace("\n", "\r\n").encode("utf-16"),
    "UTF-16 without a mark": lambda text: text.encode("utf-16-le"),
    "UTF-16, big-endian": lambda text: text.encode("utf-16-be"),
    "a Word document": lambda text: b"PK\3\4\x14\0\xdf\xa4\xd2" + text.encode(),
}


class Reader(NamedTuple):
    """A sample file, and a function that reads it. The result must contain `WARD`."""

    name: str
    text: str
    read: Callable[[Path], object]


def provided(kind: str, variable: str) -> str:
    providers = {"config.providers": "p", "config.providers.p.class": PROVIDER.format(kind)}
    return resolve_variables(providers | {"key": f"${{p:{variable}}}"})["key"].strip()


def log_in(path: Path) -> str:
    return asyncio.run(PasswordFile(path).verify(Credentials(name=WARD, password="contraseña"))).name


def yaml_secrets(path: Path) -> set[str]:
    path.with_name("users.yaml").write_text(f"x-password: !file {path.name}")
    return Files(path.parent).secrets


def container_password(path: Path) -> str:
    names = ("KEYSTORE_FILENAME", "KEYSTORE_CREDENTIALS", "KEY_CREDENTIALS")
    environment = {f"KAFKA_SSL_{name}": path.name for name in names} | {
        "KAFKA_ADVERTISED_LISTENERS": "SSL://"
    }
    use_secrets(environment, path.parent)
    return environment["KAFKA_SSL_KEY_PASSWORD"]


def container_properties(path: Path) -> dict[str, str]:
    with chdir(path.parent):
        Path("defaults").write_text((ROOT / "deploy/docker/server.properties").read_text() + "log.dirs=data")
        ottla("container", "--only-configure", f"--mounted={path}", "--defaults=defaults", "--config=out")
        properties = read_properties_file("out")
    # The controller's port is random if its usual one is taken.
    return {key: value for key, value in properties.items() if "127.0.0.1:" not in value}


def ottla(*arguments: str) -> str:
    """Run a command and return its output, or raise ValueError with the output if it fails."""
    with redirect_stdout(output := StringIO()), redirect_stderr(output):
        code = run(list(arguments))
    if code:
        raise ValueError(output.getvalue())
    return output.getvalue()


READERS = {
    "node": Reader("a.properties", PROPERTIES, lambda path: read_properties_file(str(path))),
    "container": Reader("a.properties", PROPERTIES, container_properties),
    "worker": Reader("a.properties", PROPERTIES, lambda path: connect_files.read_properties(str(path))),
    "tool": Reader("a.properties", PROPERTIES, lambda path: client_properties.read_properties(str(path))),
    "client": Reader(
        "a.properties", f"client.id={WARD}\n", lambda path: with_properties({}, path, {"client_id": str})
    ),
    "file provider": Reader("a.properties", f"a={WARD}\n", lambda path: provided("File", f"{path}:a")),
    "directory provider": Reader(
        "secret", f"{WARD}\n", lambda path: provided("Directory", f"{path.parent}:{path.name}")
    ),
    "password file": Reader("a.properties", f"{WARD}: contraseña\n", log_in),
    "container password": Reader("secret", f"{WARD}\n", container_password),
    "JAAS": Reader(
        "jaas.conf",
        f'KafkaClient {{\n// The ward.\nPlainLoginModule required username="{WARD}";\n}};\n',
        lambda path: [
            module.options
            for module in login_modules(
                "KafkaClient", {"KAFKA_OPTS": f"-Djava.security.auth.login.config={path}"}
            )
        ],
    ),
    "connector": Reader("a.properties", PROPERTIES, lambda path: connect_files.read_connector(str(path))),
    "connector as JSON": Reader(
        "a.json", f'{{\n"name": "{WARD}"\n}}\n', lambda path: connect_files.read_connector(str(path))
    ),
    "apply": Reader("a.yaml", f"topics:\n  {WARD}:\n    partitions: 1\n", lambda p: Files(p.parent).declared),
    "apply's !file": Reader("secret", f"{WARD}\n", yaml_secrets),
    "reassignment": Reader(
        "a.json", f'{{"topics": [\n{{"topic": "{WARD}"}}]}}\n', lambda path: plan_file.read_topics(str(path))
    ),
    "reset plan": Reader(
        "a.csv", f"lab,beds,0,7\n{WARD},beds,0,7\n", lambda path: csv_plan.read_plan(str(path), None)
    ),
}


@pytest.fixture(scope="module")
def kafka() -> Iterator[Kafka]:
    with broker() as running:
        yield running


@pytest.fixture(scope="module")
def registry(kafka: Kafka) -> Iterator[str]:
    with schema_registry(kafka) as url:
        yield url


def produce(kafka: Kafka, path: Path, *options: str) -> list[bytes | None]:
    topic = kafka.topic()
    with standard_input(path.read_bytes()):
        ottla("produce", topic, kafka.bootstrap, *options)
    return [record.value for record in kafka.read(topic)]


def console_produce(kafka: Kafka, path: Path) -> list[bytes | None]:
    topic = kafka.topic()
    command = ["-m", "ottla", "console-producer", "--bootstrap-server", kafka.bootstrap, "--topic", topic]
    ended = subprocess.run([sys.executable, *command], input=path.read_bytes(), capture_output=True)
    if ended.returncode:
        raise ValueError(ended.stderr.decode())
    return [record.value for record in kafka.read(topic)]


def register(registry: str, path: Path) -> str:
    """Register a schema, and return its id and text."""
    output = ottla("schemas", "register", "wards", str(path), "--json", f"--registry={registry}")
    (schema_id,) = re.findall(r'"id": (\d+)', output)
    return str(schema_id) + ottla("schemas", "show", "wards", f"--registry={registry}")


@pytest.fixture(
    params=[*READERS, *(pytest.param(name, marks=pytest.mark.integration) for name in ("produce", "schema"))]
)
def reader(request: pytest.FixtureRequest) -> Reader:
    if request.param == "produce":
        kafka = request.getfixturevalue("kafka")
        return Reader("input", LINES, lambda path: b"|".join(filter(None, produce(kafka, path))).decode())
    if request.param == "schema":
        registry = request.getfixturevalue("registry")
        schema = json.dumps({"type": "string", "title": WARD}, indent=2, ensure_ascii=False)
        return Reader("a.json", schema, lambda path: register(registry, path))
    return READERS[request.param]


def saved(directory: Path, name: str, content: bytes) -> Path:
    directory.mkdir(exist_ok=True)
    (directory / name).write_bytes(content)
    return directory / name


@pytest.mark.parametrize("form", READABLE)
def test_a_utf_8_file_gives_the_same_result_however_it_is_saved(
    reader: Reader, form: str, tmp_path: Path
) -> None:
    clean = reader.read(saved(tmp_path, reader.name, reader.text.encode()))
    assert WARD in str(clean)

    path = saved(tmp_path, reader.name, READABLE[form](reader.text))
    if (reader.name, form) == ("input", "CR"):  # this could be one record or several
        with pytest.raises(ValueError, match="carriage returns, but no line feeds"):
            reader.read(path)
    else:
        assert reader.read(path) == clean


def test_the_letter_case_of_a_file_name_does_not_matter(reader: Reader, tmp_path: Path) -> None:
    assert WARD in str(reader.read(saved(tmp_path, reader.name.upper(), reader.text.encode())))


@pytest.mark.parametrize("form", UNREADABLE)
def test_any_other_encoding_is_rejected_with_the_file_and_the_line(
    reader: Reader, form: str, tmp_path: Path
) -> None:
    line = reader.text.partition(WARD)[0].count("\n") + 1 if "cp1252" in form else 1
    with pytest.raises(REFUSALS) as raised:
        reader.read(saved(tmp_path, reader.name, UNREADABLE[form](reader.text)))

    message = format_stack_trace(raised.value)
    assert f"{reader.name} is not UTF-8 text (line {line}). Save it as UTF-8." in message
    assert "Cardiolog" not in message


@pytest.mark.parametrize(
    ("reader", "content", "meaning"),
    [
        ("node", b"# a\xf1o\n ! \0\na=1", b"a=1"),
        ("container", b"# a\xf1o\na=1", b"a=1"),
        ("connector", b"# a\xf1o\nname=a", b"name=a"),
        ("file provider", b"# a\xf1o\na=1", b"a=1"),
        ("tool", "\ufeffa=1\n\ufeffb=2".encode(), b"a=1\nb=2"),
        ("tool", rb"a=\u00f1\uD83D\uDE91", "a=ñ🚑".encode()),
        ("tool", "\ufeff".encode(), b""),
        ("apply", "\ufeff".encode(), b""),
        ("reset plan", b",,,\n \nlab, beds, 0, 7\n", b"lab,beds,0,7"),
    ],
)
def test_these_files_mean_the_same(reader: str, content: bytes, meaning: bytes, tmp_path: Path) -> None:
    name, _, read = READERS[reader]
    assert read(saved(tmp_path, name, content)) == read(saved(tmp_path, name, meaning))


@pytest.mark.parametrize(
    ("reader", "content", "message"),
    [
        ("node", b"a=1\\\n# a\xf1o", r"not UTF-8 text \(line 2\)"),
        ("tool", b"a=1\nb=C:\\users\\ana", r"a\.properties, line 2: Malformed .* Write .* as / or \\\\"),
        ("tool", b'{"security.protocol": "SSL"}', "a.properties is not a properties file"),
        ("client", b'<?xml version="1.0"?>', "a.properties is not a properties file"),
        ("worker", b"-----BEGIN CERTIFICATE-----", "a.properties is not a properties file"),
        ("connector", b"", 'Missing required configuration "name"'),
        ("connector as JSON", b"name=beds", "a.json is not valid JSON: .* line 1"),
        ("reassignment", b'{"topics": []}\n{"topics": []}', "more than one JSON value"),
        ("apply", b"topics:\n\tbeds: {}", "a.yaml: line 2: .* Indent with spaces instead of tabs"),
        ("reset plan", b"\n", "a.csv is empty"),
    ],
)
def test_a_mistake_is_rejected_with_its_cause(
    reader: str, content: bytes, message: str, tmp_path: Path
) -> None:
    name, _, read = READERS[reader]
    with pytest.raises(REFUSALS) as raised:
        read(saved(tmp_path, name, content))
    assert re.search(message, format_stack_trace(raised.value))


@pytest.mark.parametrize(
    "command",
    [
        "delete-records --offset-json-file",
        "leader-election --election-type=preferred --path-to-json-file",
        "reassign-partitions --generate --broker-list=1 --topics-to-move-json-file",
        "reassign-partitions --verify --reassignment-json-file",
    ],
)
@pytest.mark.parametrize(
    ("content", "cause"),
    [("{}".encode("utf-16"), "Save it as UTF-8"), (b'\n{\n"a" 1}', "line 3 column 5")],
    ids=["UTF-16", "a typo"],
)
@pytest.mark.integration
def test_kafkas_tools_say_what_is_wrong_with_a_json_file(
    kafka: Kafka, command: str, content: bytes, cause: str, tmp_path: Path
) -> None:
    with pytest.raises(ValueError, match=cause):
        ottla(*command.split(), str(saved(tmp_path, "a", content)), "--bootstrap-server", kafka.bootstrap)


def test_a_directory_of_connectors_includes_upper_case_extensions(tmp_path: Path) -> None:
    saved(tmp_path, "A.JSON", b'{"name": "a"}')
    saved(tmp_path, "B.Properties", b"name=b")
    saved(tmp_path, "c.json.bak", b'{"name": "c"}')
    assert list(_read_directory(tmp_path)) == ["a", "b"]


def test_variables_are_utf_8_too() -> None:
    assert environment_properties({"KAFKA_BROKER_RACK": WARD}) == {"broker.rack": WARD}
    with pytest.raises(ValueError, match="KAFKA_BROKER_RACK is not UTF-8"):
        environment_properties({"KAFKA_BROKER_RACK": "a\udcf1o"})


@pytest.mark.integration
def test_produce_writes_an_hl7_message_as_one_record(kafka: Kafka, tmp_path: Path) -> None:
    message = b"MSH|^~\\&|LAB\rPID|1"
    assert produce(kafka, saved(tmp_path, "input", message)) == [message]


@pytest.mark.integration
def test_a_record_may_contain_null_characters(kafka: Kafka, tmp_path: Path) -> None:
    values = [b"key\0value", b"\0\0\0\0\1{}"]
    path = saved(tmp_path, "input", b"\n".join(values))
    assert produce(kafka, path) == console_produce(kafka, path) == values


@pytest.mark.integration
def test_produce_passes_any_bytes_with_no_schema(kafka: Kafka, tmp_path: Path) -> None:
    value = b"\xff\xfea\0\rb"
    assert produce(kafka, saved(tmp_path, "input", value), "--no-schema") == [value]


@pytest.mark.integration
def test_the_console_producer_skips_a_byte_order_mark(kafka: Kafka, tmp_path: Path) -> None:
    path = saved(tmp_path, "input", LINES.replace("\n", "\r\n").encode("utf-8-sig"))
    assert console_produce(kafka, path) == LINES.encode().split()


@pytest.mark.integration
@pytest.mark.parametrize(
    ("form", "line"), [("cp1252 with CRLF", 3), ("UTF-16 from PowerShell", 1), ("UTF-16 without a mark", 1)]
)
def test_the_console_producer_rejects_other_encodings(
    kafka: Kafka, form: str, line: int, tmp_path: Path
) -> None:
    with pytest.raises(ValueError, match=rf"not UTF-8 text \(line {line}\)\. Save it as UTF-8"):
        console_produce(kafka, saved(tmp_path, "input", UNREADABLE[form](LINES)))
