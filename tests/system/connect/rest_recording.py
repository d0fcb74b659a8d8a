"""Responses recorded from Apache Kafka's worker, and our intentional differences from them."""

import json
import re
from collections.abc import Callable
from pathlib import Path
from typing import Any, NamedTuple

from ottla.testing import broker
from tests.support.oracle.apache_kafka import LATEST, PREVIOUS
from tests.system.connect.rest_script import run_script
from tests.system.connect.worker_process import WorkerProcess, distributed

_RECORDING = Path(__file__).parent / "kafka_rest_responses.json"
_VARYING = ("version", "commit", "kafka_cluster_id", "last_modified")
"""Only their presence is compared."""
_OWN_KEYS = re.compile(
    r"handler\.timeout\.ms|"
    r".*plugin\.version|config\.action\.reload|.*\.converter\.type|errors\.deadletterqueue\..*"
)
"""Keys that only one worker lists. Ottla has one version of a plugin, sources with dead letters, timeouts."""
_COMMON_PLUGINS = re.compile(r"org\.apache\.kafka\.connect\.(?!mirror\.)")
"""Ottla also has connectors with the names of other projects, which Kafka does not include."""


class Difference(NamedTuple):
    """An intended difference. docs/compatibility.md describes it for users."""

    calls: str
    """A regular expression for whole names of calls."""
    reason: str
    holds: Callable[[Any, Any], bool]
    """What is true instead, of Kafka's response and ours."""


def _wrong_keys(response: Any) -> set[str]:
    return set(response["body"]["errors"])


DIFFERENCES = [
    Difference(
        "validate (no|an unknown) class|a nested offset"
        "|create with (no (body|JSON|config)|a list|an object as value|an unknown (field|state))",
        "a wrong request has the status 400, and no Java exception",
        lambda kafka, ours: (kafka["status"], ours["status"]) == (500, 400),
    ),
    Difference(
        "create with an unknown class",
        "the message lists the names of connectors, and not Java's objects",
        lambda _, ours: ours["status"] == 400 and "Failed to find any class" in ours["body"]["message"],
    ),
    Difference(
        "keys of an unknown version",
        "the plugins have the version of the latest release",
        lambda kafka, ours: ours == json.loads(json.dumps(kafka).replace(PREVIOUS, LATEST)),
    ),
    Difference(
        "source offsets",
        "the offset of a file also has a checksum of its head",
        lambda kafka, ours: (
            json.loads(re.sub(r'"head": "[^"]+", ', "", json.dumps(ours, sort_keys=True))) == kafka
        ),
    ),
    Difference(
        "validate a (converter|transformation|predicate)",
        "nulls are not replaced by default, and some transformations have the setting optional.fields",
        lambda kafka, ours: _without_safeguards(ours) == _without_safeguards(kafka),
    ),
    Difference(
        "validate a wrong override",
        "it is an error of its key, where Kafka fails with 500",
        lambda _, ours: _wrong_keys(ours) == {"producer.override.linger.ms"},
    ),
    Difference(
        "validate (a null|an unknown predicate|wrong topic creation)",
        "validation refuses what a task would refuse",
        lambda kafka, ours: not _wrong_keys(kafka) and len(_wrong_keys(ours)) == 1,
    ),
    Difference(
        "validate (no number|no boundary|a wrong pattern|a wrong key of a converter|negate alone"
        "|a missing key of a transformation)",
        "the same mistake has one error, with the whole key and without Java's details",
        lambda kafka, ours: len(_wrong_keys(kafka)) == len(_wrong_keys(ours)) > 0,
    ),
]


def _without_safeguards(response: dict[str, Any]) -> dict[str, Any]:
    own = (".replace.null.with.default", ".optional.fields")
    values = {key: value for key, value in response["body"]["values"].items() if not key.endswith(own)}
    return response | {"body": response["body"] | {"values": values}}


def record(directory: Path, *, is_apache: bool) -> dict[str, Any]:
    """Run the script against a new worker, and return what is compared of each response."""
    with (
        broker() as node,
        WorkerProcess(directory, node.bootstrap, distributed("connect-cluster"), is_java=is_apache) as worker,
    ):
        responses = run_script(int(worker.start().id.partition(":")[2]), directory)
    return {name: response | {"body": _essence(response["body"])} for name, response in responses.items()}


def load() -> dict[str, Any]:
    responses: dict[str, Any] = json.loads(_RECORDING.read_text())
    return responses


def save(responses: dict[str, Any]) -> None:
    lines = (f"{json.dumps(name)}: {json.dumps(each, sort_keys=True)}" for name, each in responses.items())
    _RECORDING.write_text("{\n" + ",\n".join(lines) + "\n}\n")


def _essence(body: Any) -> Any:
    """Leave out documentation, hints for forms, versions, and the order of keys and plugins."""
    match body:
        case {"configs": configs, "name": name}:
            values = [each["value"] for each in configs if not _OWN_KEYS.fullmatch(each["value"]["name"])]
            errors = {each["name"]: each["errors"] for each in values if each["errors"]}
            shown = {each["name"]: each["value"] for each in values if not errors}
            return {"name": name, "error_count": body["error_count"], "errors": errors, "values": shown}
        case [{"default_value": _}, *_]:
            keys = [each for each in body if not _OWN_KEYS.fullmatch(each["name"])]
            described = {
                each["name"]: [each[part] for part in ("type", "required", "default_value", "group")]
                for each in keys
            }
            return {"fields": sorted(body[0]), "keys": described}
        case [{"class": _}, *_]:
            return sorted(
                f"{each['type']} {each['class']}" for each in body if _COMMON_PLUGINS.match(each["class"])
            )
        case {"error_code": 500, "message": message}:
            return body | {"message": message.partition("\n")[0]}  # Java adds the column of the body
        case dict():
            return {key: "*" if key in _VARYING and value else _essence(value) for key, value in body.items()}
        case list():
            return [_essence(each) for each in body]
    return body
