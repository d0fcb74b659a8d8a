"""Measure how long a node failure interrupts a cluster with default timeouts: `python -m bench.failover`.

The result is the longest pause between two acknowledgements for a producer (acks=all, three replicas) or for
an admin client that changes topic configurations. `--apache` measures Apache Kafka.

Clients notice a new leader late: librdkafka refreshes its metadata when a connection breaks, and then only
every second. With `--refresh-ms 200` (its topic.metadata.refresh.interval.ms) it notices the leader sooner.
"""

import argparse
import os
import signal
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from itertools import count
from pathlib import Path
from statistics import median
from unittest.mock import patch

from tests.support.nodes.our_cluster import OurCluster, our_cluster
from tests.support.nodes.replicated import Replicated
from tests.support.waiting import wait_until

from bench.contenders import ApacheKafka
from bench.pulse import Pulse, changing, producing

_CALM_S = 3.0
"""Time for the cluster and the client to reach a steady state before the fault."""
_runs = count()


@dataclass(frozen=True)
class Case:
    """A fault: the signal, the node that receives it, and whether nodes are combined."""

    title: str
    victim: str
    fault: signal.Signals
    combined: bool = False


CASES = {
    "controller": Case(
        "kill -9 of the active controller, for changes of metadata", "controller", signal.SIGKILL
    ),
    "broker": Case("kill -9 of a broker that leads", "leader", signal.SIGKILL),
    "combined": Case("kill -9 of the active controller that leads", "both", signal.SIGKILL, True),
    "restart": Case("SIGTERM of the active controller that leads", "both", signal.SIGTERM, True),
    "frozen": Case("SIGSTOP of the active controller that leads", "both", signal.SIGSTOP, True),
    "frozen-broker": Case("SIGSTOP of a broker that leads", "leader", signal.SIGSTOP),
}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("cases", nargs="*", metavar="CASE", help=f"of {', '.join(CASES)}; all by default")
    parser.add_argument("--runs", type=int, default=10)
    parser.add_argument("--apache", action="store_true", help="measure Apache Kafka instead")
    parser.add_argument(
        "--refresh-ms",
        type=int,
        default=300_000,
        help="interval at which the producer refreshes its metadata",
    )
    options = parser.parse_args()
    for name in options.cases or CASES:
        case = CASES[name]
        with running_cluster(case, apache=options.apache) as cluster:
            pauses = [longest_pause(cluster, case, options.refresh_ms) for _ in range(options.runs)]
        summary = f"p50 {median(pauses):6.2f} s   max {max(pauses):6.2f} s"
        print(f"{case.title:60}{summary}   {' '.join(f'{pause:.2f}' for pause in pauses)}", flush=True)


@contextmanager
def running_cluster(case: Case, *, apache: bool) -> Iterator[OurCluster]:
    """Yield a cluster for any number of runs of this case."""
    size = {"combined": 3} if case.combined else {"controllers": 3, "brokers": 3}
    nodes = (1, 2, 3) if case.combined else (1, 2, 3, 101, 102, 103)
    with tempfile.TemporaryDirectory() as directory, ExitStack() as stack:
        with patch.dict(os.environ, ApacheKafka.environment):
            cluster = stack.enter_context(
                our_cluster(Path(directory), **size, apache=nodes if apache else ())
            )
        for node in cluster.nodes.values():
            node.environment |= ApacheKafka.environment  # for its restarts
        yield cluster


def longest_pause(cluster: OurCluster, case: Case, refresh_ms: int) -> float:
    """Send the fault to one node, then restore the cluster. Returns the longest pause in seconds."""
    topic = f"run-{next(_runs)}"
    _, active = cluster.active_controller()
    partition = _led_by(active if case.victim == "both" else 1, Replicated(cluster.bootstrap, topic, 2))
    victim = active if case.victim == "controller" else partition.leader
    process = cluster.nodes[victim].process
    assert process is not None, "all nodes run"
    beat = (
        changing(cluster.bootstrap, topic)
        if case.victim == "controller"
        else producing(partition, refresh_ms)
    )
    with Pulse(beat) as pulse:
        time.sleep(_CALM_S)
        fault_time = time.monotonic()
        process.send_signal(case.fault)
        time.sleep(_CALM_S)
        pulse.wait_for_beat()
        cluster.nodes[victim].kill()
        cluster.start_stopped()
        wait_until(lambda: partition.isr, "a full ISR", equals=[1, 2, 3])
    return pulse.longest_pause_since(fault_time)


def _led_by(node_id: int, last: Replicated) -> Replicated:
    """Create a topic and return the partition led by this node. Each node leads one of three partitions."""
    last.create()
    partitions = [Replicated(last.bootstrap, last.topic, index) for index in range(3)]
    return wait_until(
        lambda: next((partition for partition in partitions if _leads(node_id, partition)), None),
        "each node to lead",
        timeout_s=30,
    )


def _leads(node_id: int, partition: Replicated) -> bool:
    try:
        return partition.leader == node_id
    except KeyError:
        return False  # the broker has not received the new topic's metadata yet


if __name__ == "__main__":
    main()
