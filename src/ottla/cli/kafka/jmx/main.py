"""`ottla jmx`: not supported; lists the commands that show the same data (kafka-jmx.sh)."""

import sys

from ottla.ottla_command import with_runnable_commands

_REFUSAL = """\
Ottla does not run on a JVM and has no JMX. These commands show what Kafka's beans contain:
  ottla status --bootstrap-server HOST:PORT   nodes, leaders, lag of replicas
  ottla consumer-groups --bootstrap-server HOST:PORT --describe --all-groups  lag of groups
  ottla log-dirs --bootstrap-server HOST:PORT --describe  sizes of logs
A node with ottla.metrics.listener also has its metrics at /metrics, for Prometheus.
"""


def run(arguments: list[str]) -> int:
    sys.stderr.write(with_runnable_commands(_REFUSAL))
    return 1
