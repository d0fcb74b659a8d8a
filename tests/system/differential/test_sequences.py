"""Tests that Java applications see the same results on three Ottla nodes as on three Apache Kafka nodes.

The clients don't pause, so their requests overlap with markers, elections and metadata changes.
"""

import subprocess
from collections.abc import Collection, Sequence
from pathlib import Path

import pytest

from tests.support.kafka_defaults import KAFKA_DEFAULTS
from tests.support.nodes.our_cluster import our_cluster
from tests.support.oracle.apache_kafka import java
from tests.support.paths import ROOT
from tests.support.seeded import EFFORT
from tests.system.differential.programs import Program, Step, aborts_and_commits_in_turns, random_program

pytestmark = pytest.mark.needs("kafka")
RUNNER = ROOT / "tests/support/java/Sequences.java"
NODES = 3
PROPERTIES = {
    **KAFKA_DEFAULTS,
    "auto.create.topics.enable": "false",
    "min.insync.replicas": "2",
    "transaction.state.log.num.partitions": "3",
    "group.consumer.min.heartbeat.interval.ms": "200",
    "group.consumer.heartbeat.interval.ms": "200",
}


def check_results(directory: Path, programs: Sequence[Program], apache: Collection[int] = ()) -> None:
    """Run all programs at the same time, and compare the result of each step with the prediction."""
    lines = [";".join([program.name, *(step.command for step in program.steps)]) for program in programs]
    with our_cluster(directory, combined=NODES, properties=PROPERTIES, apache=apache) as cluster:
        flags = ["-Xmx256m", f"-DonlyApacheNodes={len(apache) == NODES}"]
        command = java(str(RUNNER), cluster.bootstrap, flags=flags)
        completed = subprocess.run(
            command, input="\n".join(lines), capture_output=True, text=True, check=True
        )
    output = [line.partition(" ") for line in completed.stdout.splitlines()]
    for program in programs:
        results = [result for name, _, result in output if name == program.name]
        for index, (expected, result) in enumerate(zip(program.steps, results, strict=True)):
            assert Step(expected.command, result) == expected, (
                f"{program.name}, step {index}\n{completed.stderr}"
            )


@pytest.mark.slow
def test_short_programs_produce_the_predicted_results(tmp_path: Path) -> None:
    programs = [aborts_and_commits_in_turns("turns"), random_program(1, 120), random_program(2, 120)]
    check_results(tmp_path, programs)


@pytest.mark.slow
@pytest.mark.parametrize("apache", [(), (1, 2, 3), (2,)], ids=["ottla", "apache", "mixed"])
def test_long_programs_produce_the_predicted_results(apache: Collection[int], tmp_path: Path) -> None:
    programs = [aborts_and_commits_in_turns(f"turns-{number}") for number in range(3)]
    programs += [random_program(seed, 500) for seed in range(1, 1 + 3 * EFFORT)]
    check_results(tmp_path, programs, apache)
