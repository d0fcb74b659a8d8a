"""Runs the native load generator, and relates its results to the nodes' CPU time."""

import subprocess
import tempfile

from bench.harness.figures import (
    CPU_PER_MB,
    CPU_PER_REQUEST,
    MACHINE_CPU_PER_REQUEST,
    P50,
    P99,
    P999,
    REQUESTS,
    Figures,
)
from bench.harness.nodes import ROOT, Nodes


def load(nodes: Nodes, frame: bytes, connections: int, in_flight: int, seconds: float) -> Figures:
    """Send `frame` repeatedly for `seconds`, over `connections` with `in_flight` requests each."""
    with tempfile.NamedTemporaryFile() as file, tempfile.TemporaryFile() as output:
        file.write(frame)
        file.flush()
        command = [ROOT / "build/bench/load", nodes.port, connections, in_flight, seconds, file.name]
        usage = nodes.usage(lambda: subprocess.run([*map(str, command)], stdout=output, check=True))
        output.seek(0)
        requests, took_s, p50_us, p99_us, p999_us, received = map(float, output.read().split())

    if not requests:
        raise TimeoutError(f"no response within {took_s:g} s")

    megabytes = (requests * len(frame) + received) / 1e6
    return {
        CPU_PER_REQUEST: usage.nodes_s / requests * 1e6,
        REQUESTS: requests / took_s,
        MACHINE_CPU_PER_REQUEST: usage.machine_s / requests * 1e6,
        CPU_PER_MB: usage.nodes_s / megabytes * 1e3,
        P50: p50_us / 1e3,
        P99: p99_us / 1e3,
        P999: p999_us / 1e3,
    }
