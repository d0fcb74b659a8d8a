"""Encrypted backup, restore and standby speed, compared with librdkafka reading the same records."""

import os
import resource
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from functools import partial
from pathlib import Path

from tests.support.aged import shapes
from tests.support.aged.logs import age_partition
from tests.support.nodes.ottla_node import OttlaNode
from tests.support.waiting import wait_until

from bench.cases.case import Case
from bench.cases.clients import consume, produce, text
from bench.harness.commands import command_environment, run_command
from bench.harness.contenders import Contender
from bench.harness.figures import (
    CPU_PER_MB,
    FAILOVER,
    RESIDENT,
    SHARE_OF_BACKUP,
    SHARE_OF_READING,
    THROUGHPUT,
    Figures,
)
from bench.harness.nodes import Nodes

_RECORDS = 2_000_000
_SIZE = 1_000
_AGED_BYTES = 200_000_000


def _measure(contender: Contender, *, restores: bool) -> Figures:
    nodes = contender.shared()
    count = int(_RECORDS * contender.scale)
    with nodes.topic() as topic, tempfile.TemporaryDirectory(prefix="backup-") as directory:
        produce(nodes.bootstrap, topic, count, text(_SIZE))
        os.sync()  # otherwise the disk would still be writing these records during the backup

        began = time.perf_counter()
        consume(nodes.bootstrap, topic, count)
        reading_s = time.perf_counter() - began

        took_s, megabytes = run_command("backup", "run", f"{directory}/backup", nodes.bootstrap)
        if restores:
            took_s, megabytes = run_command(
                "restore", "cluster", f"{directory}/backup", "--dir", f"{directory}/data"
            )

    return {
        THROUGHPUT: count * _SIZE / 1e6 / took_s,
        SHARE_OF_READING: reading_s / took_s,
        RESIDENT: megabytes,
    }


def _restore_aged(contender: Contender, batches: Callable[[], Iterator[shapes.Batch]]) -> Figures:
    """Restore one generated log from a local directory. The figures include the command's startup."""
    size = int(_AGED_BYTES * contender.scale)
    with tempfile.TemporaryDirectory(prefix="backup-") as directory:
        with contender.new(1, {"log.dirs": f"{directory}/logs"}) as nodes:
            nodes.start()
            nodes.create(["aged"])
            log = Path(directory, "logs/aged-0")
            wait_until(log.exists)
            nodes.stop()

            age_partition([log], batches(), size)
            nodes.start()
            nodes.append("aged", _SIZE)  # waits until the partition has a leader
            run_command("backup", "run", f"{directory}/backup", nodes.bootstrap)

        before_s = _children_cpu_s()
        took_s, _ = run_command("restore", "cluster", f"{directory}/backup", "--dir", f"{directory}/data")
        cpu_s = _children_cpu_s() - before_s

    megabytes = size / 1e6
    return {THROUGHPUT: megabytes / took_s, CPU_PER_MB: cpu_s * 1e3 / megabytes}


def _children_cpu_s() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def _restore_topic(contender: Contender) -> Figures:
    count = int(_RECORDS * contender.scale) // 10
    with contender.new(1, {}) as nodes, tempfile.TemporaryDirectory(prefix="backup-") as backup:
        nodes.start()
        with nodes.topic() as topic:
            produce(nodes.bootstrap, topic, count, text(_SIZE))
            run_command("backup", "run", backup, nodes.bootstrap)
            took_s, _ = run_command(
                "restore", "topics", backup, nodes.bootstrap, f"--topic={topic}", "--as=copy"
            )
    return {THROUGHPUT: count * _SIZE / 1e6 / took_s}


def _promote(contender: Contender, megabytes: int) -> Figures:
    """Measure the time from promoting a running standby until a client's first successful write."""
    count = int(megabytes * 1e6 / _SIZE * contender.scale)
    with tempfile.TemporaryDirectory(prefix="backup-") as directory, ExitStack() as stack:
        url = f"{directory}/backup"
        with contender.new() as first_site:
            first_site.start()
            first_site.create(["vitals"])
            produce(first_site.bootstrap, "vitals", count, text(_SIZE))
            os.sync()
            backup_s, _ = run_command("backup", "run", url, first_site.bootstrap)

        second_site = stack.enter_context(Nodes([OttlaNode(Path(directory, "second"))]))
        target = ("--dir", f"{directory}/second/data")

        began = time.perf_counter()
        command = [sys.executable, "-m", "ottla", "standby", "run", url, *target]
        standby = stack.enter_context(
            subprocess.Popen(command, env=command_environment(), stdout=subprocess.PIPE)
        )
        stack.callback(standby.kill)
        assert standby.stdout is not None
        assert b"Following" in standby.stdout.readline()
        standby_s = time.perf_counter() - began

        began = time.perf_counter()
        run_command("standby", "promote", *target)
        second_site.start()
        second_site.append("vitals", _SIZE)
        return {FAILOVER: time.perf_counter() - began, SHARE_OF_BACKUP: backup_s / standby_s}


CASES = [
    Case("back up 2 GB", partial(_measure, restores=False), (Contender,)),
    Case("restore 2 GB", partial(_measure, restores=True), (Contender,), once=True),
    Case(
        "restore 200 MB of small batches",
        partial(_restore_aged, batches=shapes.readings),
        (Contender,),
        once=True,
    ),
    Case(
        "restore 200 MB of one-record transactions",
        partial(_restore_aged, batches=shapes.transactions),
        (Contender,),
        once=True,
    ),
    Case("restore a topic of 200 MB", _restore_topic, (Contender,), once=True),
    Case("promote a standby of 100 MB", partial(_promote, megabytes=100), (Contender,), once=True),
    Case("promote a standby of 10 GB", partial(_promote, megabytes=10_000), (Contender,), once=True),
]
