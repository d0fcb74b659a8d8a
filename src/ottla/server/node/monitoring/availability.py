"""Metrics on how a broker protects its cluster from a full disk, a hung disk or stale metadata."""

from ottla.metrics.prometheus import Family, gauge
from ottla.server.network.acceptor import Acceptor
from ottla.server.requests.broker import Broker


def families(broker: Broker, acceptor: Acceptor) -> list[Family]:
    short = [
        ({"directory": directory.path}, directory.path in broker.partitions.short_directories)
        for directory in broker.directories.all()
    ]
    return [
        gauge("ottla_disk_low_space", "1 if the free space of a log directory is below its reserve.", short),
        gauge(
            "ottla_disk_hanging",
            "1 if the broker has stepped down because its fsyncs are hanging.",
            broker.is_disk_hanging(),
        ),
        gauge(
            "ottla_broker_refusing_clients",
            "1 if the broker is fenced and is closing all connections.",
            acceptor.refuses_clients,
        ),
    ]
