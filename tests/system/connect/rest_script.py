"""Valid and invalid REST calls that run against both Apache Kafka's worker and ours."""

import json
import time
from collections.abc import Iterator
from http.client import HTTPConnection
from pathlib import Path
from typing import Any, NamedTuple

FILES = "FILES"
"""Stands for the folder with the files of the connectors."""
_SMT = "org.apache.kafka.connect.transforms"
_SOURCE = {"connector.class": "FileStreamSource", "file": f"{FILES}/in.txt", "topic": "lines"}
_SINK = {"connector.class": "FileStreamSink", "file": f"{FILES}/out.txt", "topics": "lines"}
_VALIDATE_SOURCE = "/connector-plugins/FileStreamSource/config/validate"
_VALIDATE_SINK = "/connector-plugins/FileStreamSinkConnector/config/validate"
_WAIT_S = 40


class Call(NamedTuple):
    """One request. A body of bytes is sent unchanged, and any other as JSON."""

    name: str
    method: str
    path: str
    body: Any = None
    until: dict[str, int] | None = None
    """The call is repeated until the response contains each text this many times."""
    content_type: str = "application/json"


def _status(name: str, connector: str, state: str, count: int) -> Call:
    until = {f'"state":"{state}"': count, '"state"': count}
    return Call(name, "GET", f"/connectors/{connector}/status", until=until)


def _offsets(partition: object, offset: object) -> object:
    return {"offsets": [{"partition": partition, "offset": offset}]}


def _worker() -> Iterator[Call]:
    yield Call("health", "GET", "/health", until={'"healthy"': 1})
    yield Call("root", "GET", "/")
    yield Call("no connectors", "GET", "/connectors")
    yield Call("trailing slash", "GET", "/connectors/")
    yield Call("unknown path", "GET", "/nothing")
    yield Call("unknown method", "DELETE", "/connectors")
    yield Call("connector plugins", "GET", "/connector-plugins")
    yield Call("all plugins", "GET", "/connector-plugins?connectorsOnly=false")
    yield Call("keys of a source", "GET", "/connector-plugins/FileStreamSource/config")
    yield Call("keys of a sink", "GET", "/connector-plugins/FileStreamSinkConnector/config")
    yield Call("keys of a transformation", "GET", f"/connector-plugins/{_SMT}.RegexRouter/config")
    yield Call("keys of a predicate", "GET", "/connector-plugins/HasHeaderKey/config")
    yield Call("keys of an unknown plugin", "GET", "/connector-plugins/Nothing/config")
    yield Call("keys of an unknown version", "GET", "/connector-plugins/FileStreamSource/config?version=1.0")


def _loggers() -> Iterator[Call]:
    yield Call("unknown logger", "GET", "/admin/loggers/lab")
    yield Call("set a level", "PUT", "/admin/loggers/lab", {"level": "debug"})
    yield Call("logger", "GET", "/admin/loggers/lab")
    yield Call("set a level on all", "PUT", "/admin/loggers/lab?scope=cluster", {"level": "WARN"})
    yield Call("logger on all", "GET", "/admin/loggers/lab", until={"WARN": 1})
    yield Call("unknown scope", "PUT", "/admin/loggers/lab?scope=world", {"level": "ERROR"})
    yield Call("no level", "PUT", "/admin/loggers/lab", {})
    yield Call("unknown level", "PUT", "/admin/loggers/lab", {"level": "LOUD"})


def _missing_connector() -> Iterator[Call]:
    for method, paths in {
        "GET": ("", "/config", "/status", "/tasks", "/tasks/0/status", "/offsets", "/topics"),
        "PUT": ("/pause", "/resume", "/stop", "/topics/reset"),
        "POST": ("/restart", "/restart?includeTasks=true", "/tasks/0/restart"),
        "DELETE": ("", "/offsets"),
    }.items():
        yield from (Call(f"missing: {method} {path}", method, f"/connectors/none{path}") for path in paths)
    yield Call("missing: PATCH /config", "PATCH", "/connectors/none/config", {"topic": "a"})
    yield Call("missing: PATCH /offsets", "PATCH", "/connectors/none/offsets", _offsets({"a": 1}, None))


def _validation() -> Iterator[Call]:
    mask = {"transforms": "t", "transforms.t.type": f"{_SMT}.MaskField$Value", "transforms.t.fields": "a"}
    has_header = {"predicates": "p", "predicates.p.type": f"{_SMT}.predicates.HasHeaderKey"}
    json_converter = {"value.converter": "org.apache.kafka.connect.json.JsonConverter"}
    creation = {"topic.creation.default.partitions": "1", "topic.creation.default.replication.factor": "1"}
    sources: dict[str, dict[str, Any]] = {
        "a good source": {},
        "no tasks": {"tasks.max": "0"},
        "no number": {"tasks.max": "many", "batch.size": "1.5"},
        "no flag": {"errors.log.enable": "yes"},
        "no choice": {"errors.tolerance": "some"},
        "a null": {"topic": None},
        "an unknown null": {"other": None},
        "an empty name": {"name": " "},
        "a control character": {"name": "a\tb"},
        "an unknown converter": {"value.converter": "Nothing"},
        "a converter": json_converter,
        "a wrong key of a converter": {**json_converter, "value.converter.schemas.enable": "maybe"},
        "a transformation": mask,
        "a transformation without a type": {"transforms": "t"},
        "an unknown transformation": {"transforms": "t", "transforms.t.type": "Nothing"},
        "a missing key of a transformation": {"transforms": "t", "transforms.t.type": f"{_SMT}.RegexRouter"},
        "an alias twice": {**mask, "transforms": "t,t"},
        "a predicate": {**mask, **has_header, "predicates.p.name": "a", "transforms.t.predicate": "p"},
        "a missing key of a predicate": has_header,
        "an unknown predicate": {**mask, "transforms.t.predicate": "p"},
        "negate alone": {**mask, "transforms.t.negate": "true"},
        "exactly once": {"exactly.once.support": "required"},
        "no boundary": {"transaction.boundary": "never"},
        "an override": {"producer.override.linger.ms": "5"},
        "a wrong override": {"producer.override.linger.ms": "soon"},
        "topic creation": creation,
        "wrong topic creation": {**creation, "topic.creation.default.partitions": "0"},
    }
    for name, changed in sources.items():
        yield Call(f"validate {name}", "PUT", _VALIDATE_SOURCE, {"name": "v", **_SOURCE, **changed})
    dead_letters = {"errors.deadletterqueue.topic.name": "lines"}
    sinks: dict[str, dict[str, Any]] = {
        "a good sink": {},
        "no topics": {"topics": ""},
        "topics and a pattern": {"topics.regex": "a.*"},
        "a wrong pattern": {"topics": "", "topics.regex": "("},
        "reading dead letters": dead_letters,
        "matching dead letters": {**dead_letters, "topics": "", "topics.regex": "li.*"},
        "the group of the workers": {"name": "cluster"},
        "the group of the workers as override": {"consumer.override.group.id": "connect-cluster"},
    }
    for name, changed in sinks.items():
        yield Call(f"validate {name}", "PUT", _VALIDATE_SINK, {"name": "v", **_SINK, **changed})
    yield Call("validate only a class", "PUT", _VALIDATE_SOURCE, {"connector.class": "FileStreamSource"})
    yield Call("validate no class", "PUT", _VALIDATE_SOURCE, {})
    yield Call("validate another class", "PUT", _VALIDATE_SINK, _SOURCE)
    unknown = {"connector.class": "Nothing"}
    yield Call("validate an unknown class", "PUT", "/connector-plugins/Nothing/config/validate", unknown)


def _wrong_creations() -> Iterator[Call]:
    bodies: dict[str, object] = {
        "no body": b"",
        "no JSON": b"{",
        "a list": [],
        "no config": {"name": "a"},
        "no name": {"config": _SOURCE},
        "no class": {"name": "a", "config": {}},
        "an unknown class": {"name": "a", "config": {"connector.class": "Nothing"}},
        "two names": {"name": "a", "config": {**_SOURCE, "name": "b"}},
        "two errors": {"name": "a", "config": {"connector.class": "FileStreamSource", "tasks.max": "0"}},
        "an object as value": {"name": "a", "config": {**_SOURCE, "topic": {}}},
        "an unknown field": {"name": "a", "config": _SOURCE, "other": 1},
        "an unknown state": {"name": "a", "config": _SOURCE, "initial_state": "ASLEEP"},
    }
    yield from (Call(f"create with {name}", "POST", "/connectors", body) for name, body in bodies.items())
    yield Call("create with a form", "POST", "/connectors", {"name": "a"}, content_type="text/plain")
    yield Call("put with two names", "PUT", "/connectors/a/config", {**_SOURCE, "name": "b"})
    yield Call("still no connectors", "GET", "/connectors")


def _source() -> Iterator[Call]:
    at, position = "/connectors/in", {"filename": f"{FILES}/in.txt"}
    yield Call("create", "POST", "/connectors", {"name": " in ", "config": {**_SOURCE, "tasks.max": 1}})
    yield _status("running", "in", "RUNNING", 2)
    yield Call("create again", "POST", "/connectors", {"name": "in", "config": _SOURCE})
    yield from (
        Call(f"GET {path}", "GET", at + path) for path in ("", "/config", "/tasks", "/tasks/0/status")
    )
    yield Call("expanded", "GET", "/connectors?expand=status&expand=info&expand=other")
    yield Call("source offsets", "GET", f"{at}/offsets", until={'"position":8': 1})
    yield Call("topics", "GET", f"{at}/topics", until={"lines": 1})
    yield Call("status of an unknown task", "GET", f"{at}/tasks/1/status")
    yield Call("status of no task", "GET", f"{at}/tasks/first/status")
    yield Call("restart an unknown task", "POST", f"{at}/tasks/1/restart")
    yield Call("restart failed ones", "POST", f"{at}/restart?includeTasks=true&onlyFailed=true")
    yield Call("restart", "POST", f"{at}/restart")
    yield Call("restart a task", "POST", f"{at}/tasks/0/restart")
    yield _status("running again", "in", "RUNNING", 2)
    yield Call("offsets of a running connector", "PATCH", f"{at}/offsets", _offsets(position, None))
    yield Call("reset a running connector", "DELETE", f"{at}/offsets")
    yield Call("pause", "PUT", f"{at}/pause")
    yield _status("paused", "in", "PAUSED", 2)
    yield Call("stop", "PUT", f"{at}/stop")
    yield _status("stopped", "in", "STOPPED", 1)
    yield Call("tasks of a stopped connector", "GET", f"{at}/tasks")
    yield Call("reset topics", "PUT", f"{at}/topics/reset")
    yield Call("no topics", "GET", f"{at}/topics", until={"lines": 0})
    yield Call("no offsets", "PATCH", f"{at}/offsets", {"offsets": []})
    yield Call("a wrong source offset", "PATCH", f"{at}/offsets", _offsets(position, {"position": "a"}))
    yield Call("a nested offset", "PATCH", f"{at}/offsets", _offsets(position, {"position": 4, "a": {}}))
    yield Call("set a source offset", "PATCH", f"{at}/offsets", _offsets(position, {"position": 4}))
    yield Call("changed source offsets", "GET", f"{at}/offsets")
    yield Call("reset source offsets", "DELETE", f"{at}/offsets")
    yield Call("no source offsets", "GET", f"{at}/offsets")
    yield Call("patch", "PATCH", f"{at}/config", {"tasks.max": None, "errors.log.enable": True})
    yield Call("a wrong patch", "PATCH", f"{at}/config", {"topic": None})
    yield Call("replace", "PUT", f"{at}/config", _SOURCE)


def _sink() -> Iterator[Call]:
    at, partition = "/connectors/out%20%C3%B1", {"kafka_topic": "lines", "kafka_partition": 0}
    yield Call("create by put", "PUT", f"{at}/config", _SINK)
    yield _status("the sink runs", "out%20%C3%B1", "RUNNING", 2)
    yield Call("sink offsets", "GET", f"{at}/offsets", until={'"kafka_offset":2': 1})
    yield Call("restart all", "POST", f"{at}/restart?includeTasks=true")
    yield Call("stop the sink", "PUT", f"{at}/stop")
    yield _status("the sink has stopped", "out%20%C3%B1", "STOPPED", 1)
    yield Call("a wrong sink partition", "PATCH", f"{at}/offsets", _offsets({"a": 1}, None))
    yield Call("a wrong sink offset", "PATCH", f"{at}/offsets", _offsets(partition, {"kafka_offset": "a"}))
    yield Call("set a sink offset", "PATCH", f"{at}/offsets", _offsets(partition, {"kafka_offset": 1}))
    yield Call("changed sink offsets", "GET", f"{at}/offsets")
    yield Call("reset sink offsets", "DELETE", f"{at}/offsets")
    yield Call("no sink offsets", "GET", f"{at}/offsets")
    yield Call("resume", "PUT", f"{at}/resume")
    yield _status("resumed", "out%20%C3%B1", "RUNNING", 2)
    yield Call("delete", "DELETE", at)
    yield Call("deleted", "GET", at)
    stopped = {"name": "later", "config": _SINK, "initial_state": "stopped"}
    yield Call("create stopped", "POST", "/connectors", stopped)
    yield _status("created stopped", "later", "STOPPED", 1)
    yield Call("two connectors", "GET", "/connectors")


def calls() -> list[Call]:
    parts = (_worker, _loggers, _missing_connector, _validation, _wrong_creations, _source, _sink)
    return [call for part in parts for call in part()]


def run_script(port: int, files: Path) -> dict[str, Any]:
    """Return the response to each call by its name, without the port and the folder of this run."""
    (files / "in.txt").write_text("one\ntwo\n")
    responses = {}
    for call in calls():
        deadline = time.monotonic() + _WAIT_S
        while True:
            status, location, text = _send(call, port, files)
            has_ended = all(text.count(part) == count for part, count in (call.until or {}).items())
            if has_ended or time.monotonic() > deadline:
                break
            time.sleep(0.05)
        body = json.loads(text) if text else None
        responses[call.name] = {"status": status, "body": body} | ({"location": location} if location else {})
    return responses


def _send(call: Call, port: int, files: Path) -> tuple[int, str, str]:
    body = call.body
    if body is not None and not isinstance(body, bytes):
        body = json.dumps(body).replace(FILES, str(files)).encode()
    connection = HTTPConnection("127.0.0.1", port, timeout=100)
    try:
        connection.request(call.method, call.path, body, {"Content-Type": call.content_type})
        response = connection.getresponse()
        texts = (response.getheader("Location", ""), response.read().decode())
    finally:
        connection.close()
    location, text = (each.replace(str(files), FILES).replace(f":{port}", ":8083") for each in texts)
    return response.status, location, text
