"""Faults to inject into a running cluster. Each function returns once the fault is over and all nodes are
running."""

import os
import resource
import signal
import time
from collections.abc import Callable
from random import Random

from tests.support.nodes.ottla_node import OttlaNode
from tests.support.process_limits import process_limits
from tests.system.chaos.cluster import ChaosCluster
from tests.system.chaos.transaction import surviving_transaction

Fault = Callable[[ChaosCluster, Random], str]
"""Injects a fault and returns its description."""
_PAUSE_MAX_S = 60
_FAKETIME = "/usr/$LIB/faketime/libfaketimeMT.so.1"
"""Path of the library in Debian's package `faketime`. The dynamic linker replaces `$LIB`."""
_UNLIMITED = (resource.RLIM_INFINITY, resource.RLIM_INFINITY)


def kill(cluster: ChaosCluster, random: Random) -> str:
    """Kill a node, and restart it after a few seconds (F1)."""
    node_id, node = _random_node(cluster, random)
    node.kill()
    time.sleep(random.uniform(0, 4))
    node.start()
    return f"killed {node_id}"


def kill_all(cluster: ChaosCluster, random: Random) -> str:
    """Kill and restart all nodes (F1)."""
    cluster.nodes.kill()
    cluster.nodes.start_stopped()
    return "killed all"


def pause(cluster: ChaosCluster, random: Random) -> str:
    """Pause a node, sometimes longer than its session timeout (F11)."""
    node_id, node = _random_node(cluster, random)
    duration_s = min(_PAUSE_MAX_S, random.choice((1, 3, 12)) * random.uniform(1, 1.5))
    os.kill(_pid(node), signal.SIGSTOP)
    time.sleep(duration_s)
    os.kill(_pid(node), signal.SIGCONT)
    return f"paused {node_id} for {duration_s:.1f} s"


def cut_one_way(cluster: ChaosCluster, random: Random) -> str:
    """Block incoming data of a broker, which can still send to others (F9)."""
    broker = random.choice(sorted(cluster.proxy_ports))
    duration_s = random.uniform(2, 14)
    port = cluster.nodes.nodes[broker].port
    cluster.proxies.block(port)
    time.sleep(duration_s)
    cluster.proxies.unblock(port)
    return f"nothing reached {broker} for {duration_s:.1f} s"


def fill_disk(cluster: ChaosCluster, random: Random) -> str:
    """Let writes of a broker fail until it stops, then restart it with free space (F5)."""
    broker = random.choice(sorted(cluster.proxy_ports))
    node = cluster.nodes.nodes[broker]
    process = node.process
    assert process is not None
    process_limits(process.pid, resource.RLIMIT_FSIZE, (4_096, resource.RLIM_INFINITY))
    process.wait(60)
    node.kill()
    node.start()
    return f"the disk of {broker} was full"


def cut_power(cluster: ChaosCluster, random: Random) -> str:
    """Cut the power of a broker's machine, which loses unsynced data, and restart the broker (F2)."""
    broker = random.choice(sorted(cluster.proxy_ports))
    disk, node = cluster.disk(broker), cluster.nodes.nodes[broker]
    time.sleep(random.uniform(0, 4))
    os.kill(_pid(node), signal.SIGSTOP)
    disk.capture()
    node.kill()
    disk.restore()
    node.start()
    return f"cut the power of {broker}"


def cut_all_power(cluster: ChaosCluster, random: Random) -> str:
    """Cut the power of all machines right after a transaction has committed a record and an offset."""
    disks = [cluster.disk(node_id) for node_id in cluster.nodes.nodes]
    with surviving_transaction(cluster.bootstrap, random.randrange(2**31)):
        for node in cluster.nodes.nodes.values():
            os.kill(_pid(node), signal.SIGSTOP)
        for disk in disks:
            disk.capture()
        cluster.nodes.kill()
        for disk in disks:
            disk.restore()
        cluster.nodes.start_stopped()
    return "cut the power of all"


def jump_clock(cluster: ChaosCluster, random: Random) -> str:
    """Change the wall clock of a node by an hour for a few seconds (F12)."""
    node_id, node = _random_node(cluster, random)
    clock = node.directory / "clock"
    clock.write_text("+0")
    if "LD_PRELOAD" not in node.environment:
        node.environment |= {
            "LD_PRELOAD": _FAKETIME,
            "FAKETIME_TIMESTAMP_FILE": str(clock),
            "FAKETIME_NO_CACHE": "1",
            "FAKETIME_DONT_FAKE_MONOTONIC": "1",
        }
        node.stop()
        node.start()
    hour = random.choice(("+1h", "-1h"))
    clock.write_text(hour)
    time.sleep(random.uniform(1, 5))
    clock.write_text("+0")
    return f"the clock of {node_id} went {hour}"


def _random_node(cluster: ChaosCluster, random: Random) -> tuple[int, OttlaNode]:
    return random.choice(sorted(cluster.nodes.nodes.items()))


def _pid(node: OttlaNode) -> int:
    assert node.process is not None, "the node is running"
    return node.process.pid


FAULTS: dict[str, Fault] = {
    "kill": kill,
    "kill-all": kill_all,
    "pause": pause,
    "cut-one-way": cut_one_way,
    "fill-disk": fill_disk,
    "cut-power": cut_power,
    "cut-all-power": cut_all_power,
    "jump-clock": jump_clock,
}
NEED_PRIVILEGES = frozenset({"cut-power", "cut-all-power", "jump-clock"})
"""Faults that need the right to mount file systems, or Debian's package `faketime`."""
