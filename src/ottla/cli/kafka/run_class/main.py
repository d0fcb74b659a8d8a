"""`ottla run-class`: run the tool that replaces one of Kafka's Java classes (kafka-run-class.sh)."""

import os
import subprocess
import sys
from pathlib import Path
from typing import Final

from ottla.cli.catalogue import run_tool
from ottla.host.windows import require_unix

_USAGE: Final = "USAGE: kafka-run-class.sh [-daemon] [-name servicename] [-loggc] classname [opts]\n"
COMMANDS: Final = {
    "AclCommand": "acls-tool",
    "BrokerApiVersionsCommand": "broker-api-versions",
    "ClusterTool": "cluster-tool",
    "ConfigCommand": "configs",
    "ConnectDistributed": "connect-distributed",
    "ConnectStandalone": "connect-standalone",
    "ConsoleConsumer": "console-consumer",
    "ConsoleProducer": "console-producer",
    "ConsoleShareConsumer": "console-share-consumer",
    "ConsumerGroupCommand": "consumer-groups",
    "ConsumerPerformance": "consumer-perf-test",
    "DelegationTokenCommand": "delegation-tokens",
    "DeleteRecordsCommand": "delete-records",
    "DumpLogSegments": "dump-log",
    "EndToEndLatency": "e2e-latency",
    "FeatureCommand": "features",
    "GetOffsetShell": "get-offsets",
    "GroupsCommand": "groups-tool",
    "JmxTool": "jmx",
    "Kafka": "server-start",
    "LeaderElectionCommand": "leader-election",
    "LogDirsCommand": "log-dirs",
    "MetadataQuorumCommand": "metadata-quorum",
    "MetadataShell": "metadata-shell",
    "ProducerPerformance": "producer-perf-test",
    "ReassignPartitionsCommand": "reassign-partitions",
    "ShareConsumerPerformance": "share-consumer-perf-test",
    "ShareGroupCommand": "share-groups",
    "StorageTool": "storage",
    "StreamsGroupCommand": "streams-groups",
    "StreamsResetter": "streams-application-reset",
    "TopicCommand": "topics-tool",
    "TransactionsCommand": "transactions-tool",
    "VerifiableConsumer": "verifiable-consumer",
    "VerifiableProducer": "verifiable-producer",
    "VerifiableShareConsumer": "verifiable-share-consumer",
}
"""The command that replaces each Java class. Keys omit the package, which varies between Kafka versions."""


def run(arguments: list[str]) -> int:
    daemon, service, words = _service_options(arguments)
    if not words:
        sys.stdout.write(_USAGE)
        return 1

    command = COMMANDS.get(words[0].rpartition(".")[2])
    if command is None:
        sys.stderr.write(
            f"Error: Could not find or load main class {words[0]}\n"
            f"Caused by: java.lang.ClassNotFoundException: {words[0]}\n"
        )
        return 1

    if daemon:
        require_unix("A daemon")
        _start_daemon([command, *words[1:]], service)
        return 0
    return run_tool(command, words[1:])


def _service_options(arguments: list[str]) -> tuple[bool, str, list[str]]:
    """Return whether to run in the background, the service name, and the remaining arguments."""
    daemon = False
    service = "kafka"
    words = list(arguments)
    while words and words[0] in ("-daemon", "-name", "-loggc"):
        option = words.pop(0)
        daemon |= option == "-daemon"
        if option == "-name" and words:
            service = words.pop(0)
    return daemon, service, words


def _start_daemon(command: list[str], service: str) -> None:
    """Run a command in the background, writing its output to a file in $LOG_DIR or ./logs."""
    directory = Path(os.environ.get("LOG_DIR", "logs"))
    directory.mkdir(parents=True, exist_ok=True)
    with (directory / f"{service}.out").open("wb") as output:
        subprocess.Popen(
            [sys.executable, "-m", "ottla", *command],
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=output,
            start_new_session=True,
        )
