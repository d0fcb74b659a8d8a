"""Tests that converters and transformations produce the same bytes as Apache Kafka 4.3.1, or both fail."""

import json
import re
from collections import Counter
from functools import partial
from typing import Any

import pytest

from ottla.config.settings import definitions
from ottla.connect import (
    TIME_SCHEMA,
    ConfigException,
    DataError,
    Header,
    Predicate,
    SinkRecord,
    converters,
    transforms,
)
from ottla.connect.converters import simple_header_converter
from ottla.connect.converters.simple_header_converter import _temporal_text
from ottla.connect.transforms import cast, flatten, insert_header, timestamp_converter
from ottla.connect.transforms.shared.hidden_fields import HidesFields
from ottla.connect.transforms.shared.required_fields import RequiresFields
from ottla.connect.values import hash_map
from ottla.connect.values.nulls import field_value
from ottla.connect.values.parse_string import parse_string
from ottla.connect.values.times import DAY_MS, timestamp_at, to_ms
from ottla.java.double import exact_float32
from tests.support.oracle.apache_kafka import PREVIOUS, run_tool
from tests.support.oracle.connect_cases import HEADER, Cases, Json
from tests.support.paths import ROOT
from tests.support.seeded import EFFORT

pytestmark = pytest.mark.needs("kafka")
PLUGINS: dict[str, Any] = {
    each.class_name: each
    for each in [*converters.PLUGINS, *transforms.PLUGINS]
    if each.class_name.startswith("org.apache.kafka.")
}
ONLY_JAVA_FAILS = re.compile(
    r"does not have corresponding schema type|not supported by Connect's data API|mismatching scale"
    r"|\[mask fields\], found: null|Cannot list fields on non-struct type|is not a valid field name"
    r"|No schema defined for|Schema.keySchema\(\). is null"
    r"|\[copying fields from value to key\], found: null"
)
"""The differences in docs/compatibility.md, by their errors."""
ONLY_WE_FAIL = re.compile(r"can't write a value of type bytes|outside the years 1 to 9999|number doesn't fit")
_ON_ONE_SIDE = ("converter.type", "optional.fields", "timezone", "drop.fractions", "two.digit.years.ahead")
_KAFKA_DEFAULTS = {
    "replace.null.with.default": "true",
    "timezone": "UTC",
    "drop.fractions": "true",
    "two.digit.years.ahead": "19",
}
ADDRESS_OF_BYTES = b"[B@"
DAY_BEFORE_1970 = re.compile(rb"19[0-6]\d-\d\d-\d\d(?:T([\d:.]+Z))?")
LARGE_FLOAT = re.compile(rb"(\d\.\d+E\d+)")


def ask_java(questions: list[Any]) -> list[Any]:
    source = str(ROOT / "tests/support/java/ConnectPlugins.java")
    done = run_tool(source, stdin="\n".join(map(json.dumps, questions)), timeout_s=300, version=PREVIOUS)
    assert done.returncode == 0, done.stderr
    return [json.loads(line) for line in done.stdout.split("\n")[:-1]]


@pytest.fixture(autouse=True)
def without_our_safeguards(monkeypatch: pytest.MonkeyPatch) -> None:
    """Give up the documented differences that have their own tests, to compare all the rest."""
    monkeypatch.setattr(RequiresFields, "reject_missing", reject_missing_only_from_a_schema)
    monkeypatch.setattr(cast, "_parse_boolean", lambda text: text.lower() == "true")
    monkeypatch.setattr(cast, "is_logical", lambda _: False)
    for module in (cast, timestamp_converter):
        monkeypatch.setattr(module, "with_converted", hash_map.hash_map_with_changes)
    for module in (flatten, simple_header_converter):
        monkeypatch.setattr(module, "field_value", partial(field_value, replaces=True))
    for module in (insert_header, simple_header_converter):
        monkeypatch.setattr(module, "parse_header_value", parse_string)
    monkeypatch.setattr(simple_header_converter, "_temporal_text", temporal_text_by_number)


def reject_missing_only_from_a_schema(plugin: Any, name: str, _: object, record: SinkRecord) -> None:
    schema = record.key_schema if getattr(plugin, "is_for_key", False) else record.value_schema
    if schema is not None and not isinstance(plugin, HidesFields):
        raise DataError(f"Unknown field: {name}")


def temporal_text_by_number(schema: Any, value: Any) -> str:
    """Choose between a time, a date and a timestamp as Java does, and then format it as we do."""
    moment = timestamp_at(number := to_ms(value))
    if 0 <= number < DAY_MS:
        return _temporal_text(TIME_SCHEMA, moment.time())
    return _temporal_text(schema, value if number % DAY_MS else moment.date())


def create(settings: Json) -> Any:
    return PLUGINS[settings["type"]].from_properties(_KAFKA_DEFAULTS | settings)


def run(case: Json) -> Any:
    """Do what `ConnectPlugins.java` does."""
    reader, writer, simple = create(case["reader"]), create(case["writer"]), create({"type": HEADER})

    def read(converter: Any, data: str | None) -> Any:
        return converter.deserialize("", None if data is None else bytes.fromhex(data))

    def write(converter: Any, schema: Any, value: Any) -> str | None:
        data = converter.serialize("", schema, value)
        return None if data is None else data.hex()

    (key_schema, key), (value_schema, value) = read(reader, case["key"]), read(reader, case["value"])
    record = SinkRecord(
        topic=case["topic"],
        key_schema=key_schema,
        key=key,
        value_schema=value_schema,
        value=value,
        partition=3,
        timestamp_ms=case["timestamp"],
        original_topic="",
        original_partition=3,
        offset=42,
        headers=tuple(Header(name, *reversed(read(simple, data))) for name, data in case["headers"]),
    )
    for plugin in map(create, case["steps"]):
        if isinstance(plugin, Predicate):
            return plugin.test(record)
        given, before = record, repr((record.key, record.value, record.key_schema, record.value_schema))
        record = plugin.apply(given)
        assert repr((given.key, given.value, given.key_schema, given.value_schema)) == before
        if record is None:
            return None
    headers = [part for each in record.headers for part in (each.key, write(simple, each.schema, each.value))]
    return [
        record.topic,
        write(writer, record.key_schema, record.key),
        write(writer, record.value_schema, record.value),
        *headers,
    ]


def ours(case: Json) -> Any:
    try:
        return run(case)
    except (DataError, ConfigException) as error:
        return {"error": str(error)}


def verdict(our: Any, their: Any) -> str:
    if isinstance(our, dict) and isinstance(their, dict):
        return "both fail"
    if isinstance(their, dict):
        return "known" if ONLY_JAVA_FAILS.search(their["error"]) else "different"
    if isinstance(our, dict):
        return "known" if ONLY_WE_FAIL.search(our["error"]) else "different"
    if our == their:
        return "same"
    is_comparable = isinstance(our, list) and isinstance(their, list) and len(our) == len(their)
    return "known" if is_comparable and all(map(is_known_difference, our, their)) else "different"


def is_known_difference(our: str | None, their: str | None) -> bool:
    """Java prints the address of bytes, no day before 1970, and needless digits of some large floats."""
    if our == their or not (our and their and re.fullmatch("[0-9a-f]+", our + their)):
        return our == their
    our_parts, their_parts = (
        LARGE_FLOAT.split(
            DAY_BEFORE_1970.sub(lambda found: found[1] or b"00:00:00.000Z", bytes.fromhex(each))
        )
        for each in (our, their)
    )
    if ADDRESS_OF_BYTES in bytes.fromhex(their).replace(b"\x00", b""):
        return True
    return our_parts[::2] == their_parts[::2] and all(
        short == long
        or (len(short) < len(long) and exact_float32(float(short)) == exact_float32(float(long)))
        for short, long in zip(our_parts[1::2], their_parts[1::2], strict=True)
    )


def judged(seed: int, count: int) -> tuple[dict[str, Any], list[tuple[Json, Any]]]:
    """Return Java's keys of each plugin, and generated cases with Java's results."""
    generator = Cases(seed)
    cases = [generator.case() for _ in range(count)]
    answers = ask_java([*cases, *PLUGINS])
    return dict(zip(PLUGINS, answers[count:], strict=True)), list(zip(cases, answers[:count], strict=True))


def differences(results: list[tuple[Json, Any]]) -> list[Any]:
    verdicts = [verdict(ours(case), their) for case, their in results]
    assert Counter(verdicts)["same"] > len(results) / 2
    return [
        (ours(case), their, case)
        for (case, their), each in zip(results, verdicts, strict=True)
        if each == "different"
    ]


@pytest.fixture(scope="module")
def java() -> tuple[dict[str, Any], list[tuple[Json, Any]]]:
    return judged(seed=1, count=3000)


def test_generated_records_produce_the_same_bytes_as_in_kafka(java: Any) -> None:
    assert differences(java[1])[:3] == []


def test_each_transformation_and_predicate_succeeds_in_at_least_one_case(java: Any) -> None:
    used = {step["type"] for case, their in java[1] if not isinstance(their, dict) for step in case["steps"]}
    assert used == {each.class_name for each in transforms.PLUGINS}


def test_the_comparison_notices_a_map_in_the_wrong_order(java: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(hash_map, "copy_capacity", lambda _: 16)
    assert differences(java[1])


def test_plugin_settings_match_kafka_in_name_type_default_and_importance(java: Any) -> None:
    def default(key: Any) -> str | None:
        if key.key == "replace.null.with.default":
            return "true"  # ours is unset, which keeps more nulls
        if key.is_required or key.default is None:
            return "required" if key.is_required else None
        return ",".join(key.default) if key.type == "LIST" else json.dumps(key.default).strip('"')

    for name, plugin in PLUGINS.items():
        our = [[each.key, each.type, default(each), each.importance] for each in definitions(plugin)]
        their = [each[:4] for each in java[0][name]]
        our, their = (sorted(each for each in keys if each[0] not in _ON_ONE_SIDE) for keys in (our, their))
        assert our == their, name


@pytest.mark.slow
def test_a_large_sample_of_generated_records_produces_the_same_bytes_as_in_kafka() -> None:
    assert differences(judged(seed=2, count=20_000 * EFFORT)[1])[:3] == []
