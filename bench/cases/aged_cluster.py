"""Failover after losing a site in its third year.

Apache Kafka must be able to serve the restored history too.
"""

import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing
from functools import partial
from pathlib import Path

import confluent_kafka
from tests.support.nodes.ottla_node import OttlaNode
from tests.support.oracle.apache_kafka import ApacheKafka
from tests.support.paths import sources
from tests.support.waiting import wait_until
from tests.system.tiering.aiven import plugin_settings

from bench.cases.aged_site import GROUP, HISTORY, INPUT, age, value_at
from bench.cases.case import Case
from bench.harness.contenders import Contender
from bench.harness.figures import (
    CPU_SHARE,
    CPU_TIME,
    FIRST_COMMIT,
    FIRST_WRITE,
    OLDEST_RECORD,
    PAUSE,
    RESIDENT,
    Figures,
)
from bench.harness.nodes import TIMEOUT_S, Nodes
from bench.loads.pulse import Pulse
from ottla.backup.mirror.stores import mirror_owner
from ottla.client.blocking import Admin
from ottla.protocol.ids import TopicPartition
from ottla.server.config.tiering import URL
from ottla.server.core.tiering.layout import OWNER

_OTTLA = (sys.executable, "-m", "ottla")
_ROUND_S = 30
"""The default of `remote.log.manager.task.interval.ms`."""
_SETTINGS = {
    "rlmm.config.remote.log.metadata.topic.num.partitions": "1",
    "offsets.topic.num.partitions": "1",
    "rsm.config.chunk.size": str(2**20),
}


def _lose_site(contender: Contender, copies: int, *, uses_s3: bool) -> Figures:
    # Imported here because the quick tests import every case, but don't install this module's dependencies.
    from tests.system.connectors.s3_server import BUCKET, SECRET, USER, S3Server

    copies = int(copies * contender.scale)
    with ExitStack() as stack:
        root = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="aged-")))
        environment = os.environ | {"PYTHONPATH": sources(), "OTTLA_BACKUP_KEY": "the key of the benchmark"}
        stores = f"s3://{BUCKET}" if uses_s3 else str(root)
        if uses_s3:
            url = stack.enter_context(S3Server(root)).url
            environment |= {
                "AWS_ENDPOINT_URL": url,
                "AWS_ACCESS_KEY_ID": USER,
                "AWS_SECRET_ACCESS_KEY": SECRET,
            }
        run = partial(subprocess.check_output, env=environment)

        with contender.new(1, _SETTINGS | {URL: str(root / "tier")}) as first_site:
            first_site.start()
            age(first_site, root / "tier", copies, contender.scale)
            if not uses_s3:
                _fill_mirror(root, first_site.bootstrap)

            (root / "tier.properties").write_text(f"{URL}={root / 'tier'}\n")
            mirroring = ("--tier", str(root / "tier.properties"), "--mirror", f"{stores}/mirror")
            run(
                [
                    *_OTTLA,
                    "backup",
                    "run",
                    f"{stores}/backup",
                    first_site.bootstrap,
                    *mirroring,
                    "--take-over-mirror",
                    "--allow-unencrypted-mirror",
                ]
            )

        apache = ApacheKafka(root / "second", overrides=_SETTINGS | {URL: f"{stores}/mirror"})
        node = OttlaNode(
            root / "second", properties=apache.configure(), port=apache.port, environment=environment
        )
        target = ("--config", str(node.properties), "--brokers=1")

        command = [*_OTTLA, "standby", "run", f"{stores}/backup", *target]
        standby = stack.enter_context(subprocess.Popen(command, env=environment, stdout=subprocess.PIPE))
        stack.callback(standby.kill)
        assert standby.stdout is not None
        assert b"Following" in standby.stdout.readline()
        os.sync()

        with Nodes([node]) as second_site:
            figures = _fail_over(
                partial(run, [*_OTTLA, "standby", "promote", *target, "--standalone"]), second_site
            )
            second_site.stop()

        local = (node.directory / f"data/{HISTORY}").glob("*.log")
        assert min(int(file.stem) for file in local) == copies, "no history has reached the disk"

        # The plug-in's jars don't include an S3 backend, so if the mirror is in S3, use the original objects.
        apache.overrides = _SETTINGS | plugin_settings(root / ("tier" if uses_s3 else "mirror"))
        stack.callback(apache.kill)
        apache.start()
        _read(apache.bootstrap, [*range(0, copies, copies // 10), copies - 1])
        return figures


def _fill_mirror(root: Path, bootstrap: str) -> None:
    """Create the mirror that earlier backups would have left."""
    subprocess.check_call(["cp", "-rl", root / "tier", root / "mirror"])
    with Admin(bootstrap_servers=bootstrap) as admin:
        (root / "mirror" / OWNER).write_text(mirror_owner(admin.describe_cluster().id))


def _fail_over(promote: Callable[[], object], site: Nodes) -> Figures:
    """Time a failover from the promote command onwards, and then measure the broker while it is idle."""

    def seconds_after(work: Callable[[], object]) -> float:
        work()
        return time.monotonic() - began

    began = time.monotonic()
    promote()
    site.start()
    figures = {FIRST_WRITE: seconds_after(partial(site.append, HISTORY.topic, 100))}

    with Pulse(partial(site.append, INPUT, 100)) as producer, ThreadPoolExecutor() as threads:
        commit = threads.submit(seconds_after, partial(_commit, site.bootstrap))
        figures[OLDEST_RECORD] = seconds_after(partial(_read, site.bootstrap, [0]))
        figures[FIRST_COMMIT] = commit.result()
        producer.wait_for_beat()
        figures[PAUSE] = producer.longest_pause_since(began)

    figures[CPU_TIME] = site.cpu_s
    idle = site.timed(partial(time.sleep, _ROUND_S))
    return figures | {CPU_SHARE: 100 * idle[CPU_TIME] / _ROUND_S, RESIDENT: site.memory_mb()}


def _commit(bootstrap: str) -> None:
    with Admin(bootstrap_servers=bootstrap, default_api_timeout_ms=1000 * TIMEOUT_S) as admin:
        assert admin.fetch_group_offsets(GROUP), "the offsets are restored"
        admin.alter_group_offsets(GROUP, {TopicPartition(INPUT, 0): 1})


def _read(bootstrap: str, offsets: Sequence[int]) -> None:
    settings = {
        "bootstrap.servers": bootstrap,
        "group.id": "history",
        "log_level": "0",
        "enable.auto.commit": "false",
    }

    with closing(confluent_kafka.Consumer(settings)) as consumer:
        for offset in offsets:
            consumer.assign([confluent_kafka.TopicPartition(*HISTORY, offset)])
            wait_until(
                lambda: [record.value() for record in consumer.consume(1, 0.1)],
                equals=[value_at(offset)],
                timeout_s=TIMEOUT_S,
            )


CASES = [
    Case(
        "promote an aged cluster, 200,000 copies in a directory",
        partial(_lose_site, copies=200_000, uses_s3=False),
        (Contender,),
        once=True,
    ),
    Case(
        "promote an aged cluster, 10,000 copies in S3",
        partial(_lose_site, copies=10_000, uses_s3=True),
        (Contender,),
        once=True,
    ),
]
