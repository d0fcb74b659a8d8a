"""Tests that the API references name the Java counterpart of each class and operator, as in "Java:
`KStream.map`"."""

import re
from collections import defaultdict
from collections.abc import Iterator
from zipfile import ZipFile

import pytest

from tests.support.oracle.apache_kafka import KAFKA_LIB, jars
from tests.support.paths import ROOT

_CLASS_OR_OPERATOR = r"[A-Z][a-z]\w*|(Admin|\w*Stream|\w*Table)\.(?!start|close|metrics)\w+"
_TITLES = "Aggregations Applications Errors Processors Settings Testing Tests Tracing Windows"
_WITHOUT_COUNTERPART = {
    "clients": "ClusterRestored ConnectionFailed EarlierRecordFailed HandlerTimedOut Health Kafka "
    "LastRebalance NotAConsumerGroup OneOf PartitionResults Supervisor Topic WaitingRecord",
    "streams": "BufferFull HeldResult LateRecord MockValuesContext SimulatedTestDriver Summary TableReader "
    "TimerCall map_values_async max mean min sum summarize with_key",
    "connect": "ConnectorTask Plugin RejectedByReceiver RetriableDataError SinkDriver SinkExtras "
    "SinkTaskExtras SourceDriver TaskStopped",
}


def reference(part: str) -> str:
    return (ROOT / "docs" / part / "reference.md").read_text(encoding="utf-8")


def java_names() -> Iterator[str]:
    for part in _WITHOUT_COUNTERPART:
        for names in re.findall(r"Java: `([\w.]+)`(?: and `([\w.]+)`)?", reference(part)):
            yield from filter(None, names)


def class_files(names: set[str]) -> dict[str, bytes]:
    """Return the contents of Kafka's class files with these names, of any package."""
    found = defaultdict[str, bytes](bytes)
    libraries = ("kafka-clients-*.jar", "kafka-streams-*.jar", "connect-api-*.jar")
    for directory in (KAFKA_LIB, jars("streams-test-utils")):
        for path in (path for pattern in libraries for path in directory.glob(pattern)):
            with ZipFile(path) as jar:
                for entry in jar.namelist():
                    if (name := entry.rpartition("/")[2].removesuffix(".class")) in names:
                        found[name] += jar.read(entry)
    return found


@pytest.mark.parametrize("part", _WITHOUT_COUNTERPART)
def test_each_class_and_operator_names_its_java_counterpart_if_one_exists(part: str) -> None:
    sections = (section.split("\n", 1) for section in re.split(r"\n##+ ", reference(part)))
    unnamed = {
        title.rpartition(".")[2]
        for title, text in sections
        if re.fullmatch(_CLASS_OR_OPERATOR, title) and "Java: " not in text
    }
    assert unnamed - set(_TITLES.split()) == set(_WITHOUT_COUNTERPART[part].split())


@pytest.mark.parametrize("part", _WITHOUT_COUNTERPART)
def test_the_reference_omits_internal_methods(part: str) -> None:
    assert ":meta private:" not in reference(part)


@pytest.mark.integration
@pytest.mark.needs("kafka", "kafka-streams-test-utils")
def test_each_counterpart_exists_in_the_kafka_jars() -> None:
    files = class_files({name.partition(".")[0] for name in java_names()})

    def exists(name: str) -> bool:
        class_, _, member = name.partition(".")
        constant = len(member).to_bytes(2) + member.encode()  # as in the constant pool of a class file
        return class_ in files and (not member or constant in files[class_])

    assert not [name for name in java_names() if not exists(name)]
