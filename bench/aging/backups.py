"""Backup, restore and standby operations. Each returns its own processes' peak memory, in MB."""

import shutil
import signal
import subprocess
import sys

from tests.support.nodes.ottla_node import OttlaNode
from tests.support.waiting import wait_for_output

from bench.aging.cluster import BILLS, PATIENCE_S, AgedCluster
from bench.aging.probes import peak_memory_mb
from bench.harness.commands import command_environment, run_command
from bench.harness.nodes import Nodes


def back_up(cluster: AgedCluster) -> float:
    _, peak_mb = run_command("backup", "run", f"{cluster.directory}/backup", cluster.nodes.bootstrap)
    return peak_mb


def restore(cluster: AgedCluster) -> float:
    directory = cluster.directory
    _, peak_mb = run_command("restore", "cluster", f"{directory}/backup", "--dir", f"{directory}/restored")
    return peak_mb


def follow(cluster: AgedCluster, stop: signal.Signals = signal.SIGTERM) -> float:
    """Run a new standby until it has caught up with the backup, and then send it the signal `stop`."""
    directory = cluster.directory
    output = directory / "standby.out"
    command = [sys.executable, "-m", "ottla", "standby", "run", f"{directory}/backup"]
    command += ["--dir", f"{directory}/standby/data"]

    with (
        output.open("wb") as file,
        subprocess.Popen(command, env=command_environment(), stdout=file, stderr=file) as standby,
    ):
        try:
            wait_for_output(standby, output, "Following", timeout_s=PATIENCE_S)
            return peak_memory_mb(standby.pid)
        finally:
            standby.send_signal(stop)


def kill_new_standby(cluster: AgedCluster) -> None:
    shutil.rmtree(cluster.directory / "standby")
    follow(cluster, signal.SIGKILL)


def promote(cluster: AgedCluster) -> float:
    """Promote the standby, start its node, and write a record."""
    node = OttlaNode(cluster.directory / "standby")
    _, peak_mb = run_command("standby", "promote", "--dir", f"{node.directory}/data")
    with Nodes([node]) as site:
        node.start(PATIENCE_S)
        site.append(BILLS.topic, 100)
        return max(peak_mb, *map(peak_memory_mb, site.pids()))
