"""Tests for config validation that goes beyond Kafka's, and for the values that it never reveals."""

import asyncio
import json
from pathlib import Path
from typing import Any

import pytest

from ottla.connect.config.worker_config import WorkerConfig
from ottla.connect.rest.validation import validate
from tests.connect.tasks.running import exactly_once, with_files, worker_config

LAB = {"name": "lab", "connector.class": "rest_plugins.Lab", "host": "lab.example", "pin": "tiger"}


def validated(properties: dict[str, str], worker: dict[str, str] | None = None) -> dict[str, Any]:
    config = WorkerConfig.from_properties(
        {"plugin.path": str(Path(__file__).parent / "plugins"), **(worker or {})}
    )
    result = asyncio.run(validate(config, properties, []))
    assert isinstance(result, dict), result
    return result


def errors_of(result: dict[str, Any]) -> dict[str, list[str]]:
    return {
        each["value"]["name"]: each["value"]["errors"]
        for each in result["configs"]
        if each["value"]["errors"]
    }


def test_a_file_outside_the_allowed_paths_is_rejected(tmp_path: Path) -> None:
    source = {"name": "a", "connector.class": "FileStreamSource", "topic": "a"}
    worker = {"allowed.paths": str(tmp_path)}
    assert not errors_of(validated(source | {"file": str(tmp_path / "a")}, worker))
    assert "allowed.paths" in errors_of(validated(source | {"file": f"{tmp_path}/../a"}, worker))["file"][0]


def test_an_impossible_path_is_rejected(tmp_path: Path) -> None:
    source = {"name": "a", "connector.class": "FileStreamSource", "topic": "a", "file": f"{tmp_path}/a\0b"}
    assert list(errors_of(validated(source, {"allowed.paths": str(tmp_path)}))) == ["file"]


def test_the_override_policy_is_enforced() -> None:
    result = validated(
        LAB | {"producer.override.acks": "0"}, {"connector.client.config.override.policy": "None"}
    )
    assert list(errors_of(result)) == ["producer.override.acks"]


def test_requiring_exactly_once_fails_if_the_source_does_not_support_it() -> None:
    errors = errors_of(validated(LAB | {"exactly.once.support": "required"}))
    assert "The connector does not support exactly-once" in errors["exactly.once.support"][-1]


def test_a_failed_plugin_check_is_reported_on_its_setting_without_the_secret() -> None:
    result = validated(LAB | {"pin": "old-tiger"})
    assert errors_of(result) == {"pin": ["The pin [hidden] has expired."]}
    assert "tiger" not in json.dumps(result)


def test_a_mask_error_does_not_reveal_the_salt() -> None:
    keys = dict.fromkeys(("topic.prefix", "database.hostname", "database.user", "database.dbname"), "a")
    result = validated(
        {
            "name": "a",
            "connector.class": "PostgresConnector",
            **keys,
            "columns.mask.hash.MD5.with.salt.pepper": "a",
        }
    )
    assert list(errors_of(result)) == ["columns.mask.hash.MD5.with.salt.[hidden]"]
    assert "pepper" not in json.dumps(result)


def test_a_variable_value_is_validated_but_not_shown(tmp_path: Path) -> None:
    (tmp_path / "values").write_text("word=walrus\n")
    variable = f"${{file:{tmp_path}/values:word}}"
    for key in ("port", "producer.override.linger.ms"):
        result = validated(LAB | {"host": variable, key: variable}, with_files(tmp_path))
        assert list(errors_of(result)) == [key]
        assert "walrus" not in json.dumps(result)


@pytest.mark.parametrize("name", ["..", ".", " lab", "x" * 501], ids=lambda name: name[:5])
def test_a_name_that_is_invalid_in_urls_or_would_share_offsets_is_rejected(name: str) -> None:
    assert list(errors_of(validated(LAB | {"name": name}))) == ["name"]


@pytest.mark.parametrize(
    "keys",
    [
        {"transforms": "?"},
        {"predicates": "?"},
        {"transforms": "a", "transforms.a.type": "Cast$Value", "transforms.a.spec": "?"},
        {"topic.creation.groups": "?", "topic.creation.default.partitions": "x"},
        {"connector.class": "FileStreamSink", "topics": "?", "errors.deadletterqueue.topic.name": "seal"},
    ],
)
def test_list_items_from_a_variable_are_never_shown(tmp_path: Path, keys: dict[str, str]) -> None:
    (tmp_path / "values").write_text("words=walrus,seal\n")
    given = {key: text.replace("?", f"${{file:{tmp_path}/values:words}}") for key, text in keys.items()}
    result = validated(LAB | given, with_files(tmp_path))
    assert errors_of(result)
    assert "walrus" not in json.dumps(result)


def test_a_variable_can_select_the_transformations(tmp_path: Path) -> None:
    (tmp_path / "values").write_text("chain=a\n")
    keys = {"transforms": f"${{file:{tmp_path}/values:chain}}", "transforms.a.type": "Filter"}
    assert not errors_of(validated(LAB | keys, with_files(tmp_path)))


@pytest.mark.parametrize("key", ["consumer.override.group.id", "consumer.override.group_id"])
def test_a_sink_cannot_use_the_worker_group(key: str) -> None:
    sink = {"name": "a", "connector.class": "FileStreamSink", "topics": "a", key: "workers"}
    result = asyncio.run(validate(worker_config(keys=exactly_once("offsets")), sink, []))
    assert isinstance(result, dict)
    assert list(errors_of(result)) == [key]


def test_a_misspelled_setting_is_rejected_but_other_unknown_settings_are_not() -> None:
    errors = errors_of(validated(LAB | {"task.max": "2", "comment": "for the lab"}))
    assert errors == {"task.max": ["Lab does not apply the key task.max. Did you mean tasks.max?"]}


@pytest.mark.parametrize("chain", [{}, {"transforms": "a"}])
def test_a_transformation_that_is_not_listed_is_rejected(chain: dict[str, str]) -> None:
    keys = {"transforms.a.type": "Filter", "transforms.mask.type": "MaskField$Value"}
    (error,) = errors_of(validated(LAB | keys | chain))["transforms.mask.type"]
    assert "Add mask to transforms" in error


@pytest.mark.parametrize(
    "keys",
    [
        {"transforms.time.type": "", "transforms.time.target.type": "Date"},
        {"#transforms.mask.type": "MaskField$Value", "transforms.mask.fields": "name"},
        {"predicates.unused.type": "RecordIsTombstone"},
    ],
)
def test_the_settings_of_a_transformation_without_a_type_may_stay(keys: dict[str, str]) -> None:
    assert not errors_of(validated(LAB | keys))
