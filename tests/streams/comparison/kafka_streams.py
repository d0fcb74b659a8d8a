"""Runs the topologies from Topologies.java in the Kafka Streams test driver.

`python -m tests.streams.comparison.kafka_streams` records its output for the quick tests.
"""

import subprocess
from collections.abc import Iterable
from pathlib import Path
from tempfile import TemporaryDirectory

from tests.streams.comparison.inputs import RECORDED_INPUTS, Input
from tests.streams.comparison.outputs import COMPARED, RECORDED
from tests.support.oracle.apache_kafka import KAFKA_LIB, jars

_PROGRAM = Path(__file__).parent / "Topologies.java"
_FLAGS = ("-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx400m")


def run_kafka_streams(records: Iterable[Input]) -> str:
    """Return what Kafka Streams prints for all topologies."""
    with TemporaryDirectory() as directory:
        inputs = Path(directory) / "inputs.tsv"
        inputs.write_text("".join(f"{record}\n" for record in records))
        classes = f"{KAFKA_LIB}/*:{jars('streams-test-utils')}/*"
        arguments = [f"-Djava.io.tmpdir={directory}", "-cp", classes, str(_PROGRAM), str(inputs), *COMPARED]
        done = subprocess.run(["java", *_FLAGS, *arguments], capture_output=True, text=True, timeout=300)
    assert done.returncode == 0, done.stderr
    return done.stdout


if __name__ == "__main__":
    RECORDED.write_text(run_kafka_streams(RECORDED_INPUTS))
