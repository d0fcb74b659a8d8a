"""Run three nodes, a Connect worker and a registry under churn, and sample what each process uses."""

import asyncio
import time
from collections import defaultdict
from collections.abc import Callable, Mapping
from itertools import count
from pathlib import Path

from ottla.client import Admin, Producer
from tests.support.nodes.our_cluster import our_cluster
from tests.system.connect.worker_process import WorkerProcess, distributed
from tests.system.endurance.churn import LASTING, Churn
from tests.system.endurance.usage import Usage, grow_interned_strings, own_usage, usage_of
from tests.system.registry.registry_process import RegistryProcess

Samples = Mapping[str, list[Usage]]
"""The usage after each round, by the name of the process."""

_SHORT_EXPIRY = {
    "offsets.retention.minutes": 1,
    "offsets.retention.check.interval.ms": 5_000,
    "transactional.id.expiration.ms": 30_000,
    "producer.id.expiration.ms": 30_000,
    "producer.id.expiration.check.interval.ms": 5_000,
    "share.coordinator.state.topic.prune.interval.ms": 20_000,
    "share.coordinator.cold.partition.snapshot.interval.ms": 20_000,
    "log.roll.ms": 20_000,
    "log.retention.ms": 30_000,
    "log.retention.check.interval.ms": 5_000,
    "log.cleaner.backoff.ms": 5_000,
    "log.cleaner.min.cleanable.ratio": 0.01,
    "log.cleaner.delete.retention.ms": 20_000,
    "log.segment.delete.delay.ms": 1_000,
    "metadata.log.max.snapshot.interval.ms": 20_000,
    "metadata.log.segment.ms": 20_000,
    "metadata.max.retention.ms": 30_000,
    "internal.metadata.delete.delay.millis": 1_000,
}
"""With these settings, the state that Kafka keeps on purpose stops growing after two minutes."""
_QUICK_GROUPS = {
    "transaction.state.log.num.partitions": 3,
    "share.coordinator.state.topic.num.partitions": 3,
    "group.streams.initial.rebalance.delay.ms": 0,
} | {
    f"group.{kind}.{key}": 500
    for kind in ("consumer", "share", "streams")
    for key in ("heartbeat.interval.ms", "min.heartbeat.interval.ms")
}


def run(
    seconds: float, round_s: float, directory: Path, show_progress: Callable[[Samples], None] = lambda _: None
) -> Samples:
    """Start a round every `round_s`, or after the previous round if that takes longer."""
    properties = {key: str(value) for key, value in (_SHORT_EXPIRY | _QUICK_GROUPS).items()}
    with (
        our_cluster(directory, combined=3, properties=properties) as cluster,
        WorkerProcess(directory, cluster.bootstrap, distributed("connect", 3)) as worker,
        RegistryProcess(directory, cluster.bootstrap) as registry,
    ):
        worker.start()
        processes = {f"node {id_}": node.process for id_, node in cluster.nodes.items() if node.process}
        processes |= {"worker": worker.process, "registry": registry.process}
        samples: Samples = defaultdict(list)

        def sample() -> None:
            for name, process in processes.items():
                assert process.poll() is None, f"{name} has exited"
                samples[name].append(usage_of([process.pid]))
            samples["worker's children"].append(usage_of(worker.descendants()))
            samples["clients"].append(own_usage())
            show_progress(samples)

        async def run_rounds() -> None:
            async with (
                Admin(bootstrap_servers=cluster.bootstrap) as admin,
                Producer(bootstrap_servers=cluster.bootstrap) as producer,
            ):
                await admin.create_topic(LASTING, 1, 3)
                churn = Churn(cluster.bootstrap, worker, registry.url, admin, producer)
                deadline, numbers = time.monotonic() + seconds, count()
                while time.monotonic() < deadline or len(samples["clients"]) < 4:
                    await asyncio.gather(churn.run_round(f"round-{next(numbers)}"), asyncio.sleep(round_s))
                    sample()

        grow_interned_strings()
        asyncio.run(run_rounds())
    return samples
