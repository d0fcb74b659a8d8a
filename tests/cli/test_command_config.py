"""Tests that every tool reads its client security settings from a file."""

from pathlib import Path

import pytest

from ottla.cli.main import run

SERVER = "--bootstrap-server localhost:1"
RECORDS = "--topic t --num-records 1 --record-size 1"
TOOLS = [
    f"acls-tool {SERVER} --list --command-config FILE",
    f"broker-api-versions {SERVER} --command-config FILE",
    f"status {SERVER} --command-config FILE",
    f"cluster-tool cluster-id {SERVER} --command-config FILE",
    f"cluster-tool cluster-id {SERVER} --config FILE",
    f"configs {SERVER} --describe --entity-type topics --command-config FILE",
    f"console-consumer {SERVER} --topic t --command-config FILE",
    f"console-consumer {SERVER} --topic t --consumer.config FILE",
    f"console-producer {SERVER} --topic t --command-config FILE",
    f"console-producer {SERVER} --topic t --producer.config FILE",
    f"consumer-groups {SERVER} --list --command-config FILE",
    f"consumer-perf-test {SERVER} --topic t --num-records 1 --command-config FILE",
    f"consumer-perf-test {SERVER} --topic t --num-records 1 --consumer.config FILE",
    f"delegation-tokens {SERVER} --describe --command-config FILE",
    f"delete-records {SERVER} --offset-json-file JSON --command-config FILE",
    f"e2e-latency {SERVER} {RECORDS} --producer-acks 1 --command-config FILE",
    f"features {SERVER} --command-config FILE describe",
    f"get-offsets {SERVER} --topic t --command-config FILE",
    f"groups {SERVER} --command-config FILE",
    f"groups-tool {SERVER} --list --command-config FILE",
    f"leader-election {SERVER} --election-type preferred --all-topic-partitions --command-config FILE",
    f"leader-election {SERVER} --election-type preferred --all-topic-partitions --admin.config FILE",
    f"log-dirs {SERVER} --describe --command-config FILE",
    f"metadata-quorum {SERVER} --command-config FILE describe --status",
    f"producer-perf-test {SERVER} {RECORDS} --throughput 1 --command-config FILE",
    f"producer-perf-test {SERVER} {RECORDS} --throughput 1 --producer.config FILE",
    f"reassign-partitions {SERVER} --list --command-config FILE",
    f"topics {SERVER} --command-config FILE",
    f"topics-tool {SERVER} --list --command-config FILE",
    f"transactions-tool {SERVER} --command-config FILE list",
    f"verifiable-consumer {SERVER} --topic t --group-id g --command-config FILE",
    f"verifiable-consumer {SERVER} --topic t --group-id g --consumer.config FILE",
    f"verifiable-producer {SERVER} --topic t --command-config FILE",
    f"verifiable-producer {SERVER} --topic t --producer.config FILE",
]


@pytest.mark.parametrize("command", TOOLS)
def test_a_tool_reads_security_settings_from_its_config_file(
    command: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    file, json = tmp_path / "client.properties", tmp_path / "offsets.json"
    file.write_text("security.protocol=TELNET\n")
    json.write_text('{"partitions": [], "version": 1}')
    words = {"FILE": str(file), "JSON": str(json)}
    run([words.get(word, word) for word in command.split()])
    output = capsys.readouterr()
    assert "Invalid value TELNET for configuration security.protocol" in output.out + output.err
