"""Startup time until the first acknowledged record, and an idle node's resource usage."""

import subprocess
import time

from tests.support.oracle.apache_kafka import KAFKA_LIB

from bench.cases.case import case
from bench.harness.contenders import Contender
from bench.harness.figures import CPU_SHARE, CPU_TIME, PROPORTIONAL, RESIDENT, TIME, Figures
from bench.harness.nodes import Nodes

_TOPIC = "first"
_CALM_S = 2
_TOOL_FLAGS = ("-Xmx256M", "-server", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", "-Djava.awt.headless=true")
"""The JVM flags that Kafka's shell scripts use."""


@case("start of a formatted node")
def formatted(contender: Contender) -> Figures:
    """Measure startup with an existing data directory."""
    with contender.new() as nodes:
        _first_record(nodes)
        nodes.stop()

        began = time.perf_counter()
        nodes.start()
        nodes.append(_TOPIC, 100)
        return {TIME: time.perf_counter() - began, CPU_TIME: nodes.cpu_s}


@case("start on an empty directory")
def unformatted(contender: Contender) -> Figures:
    """Measure the first startup, including creating a topic."""
    began = time.perf_counter()
    with contender.unformatted() as nodes:
        _first_record(nodes)
        return {TIME: time.perf_counter() - began, CPU_TIME: nodes.cpu_s}


@case("a node at rest")
def rest(contender: Contender) -> Figures:
    """Measure a new, idle node that stores one record."""
    with contender.new() as nodes:
        _first_record(nodes)
        time.sleep(_CALM_S)
        before = nodes.cpu_s
        time.sleep(_CALM_S)
        share = (nodes.cpu_s - before) / _CALM_S * 100
        return {RESIDENT: nodes.memory_mb(), CPU_SHARE: share, PROPORTIONAL: nodes.memory_mb("Pss")}


@case("kafka-topics --list")
def tool(contender: Contender) -> Figures:
    arguments = ["--bootstrap-server", contender.shared().bootstrap, "--list"]
    if contender.apache:
        command = [
            "java",
            *_TOOL_FLAGS,
            "-cp",
            f"{KAFKA_LIB}/*",
            "org.apache.kafka.tools.TopicCommand",
            *arguments,
        ]
    else:
        command = [str(contender.checkout / "bin/kafka-topics.sh"), *arguments]

    began = time.perf_counter()
    subprocess.run(command, capture_output=True, check=True)
    return {TIME: time.perf_counter() - began}


def _first_record(nodes: Nodes) -> None:
    nodes.start()
    nodes.create([_TOPIC])
    nodes.append(_TOPIC, 100)


CASES = [formatted, unformatted, rest, tool]
