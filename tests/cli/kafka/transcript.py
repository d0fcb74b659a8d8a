"""Parse a transcript: a text file with commands of Kafka's tools and their outputs.

    $ kafka-topics --bootstrap-server $B --create --topic t      a command with the variables `$B`, `$D`, `$T`
    < line                                                       its standard input
    > line                                                       its standard output; `>~` has no newline
    ! line                                                       its standard error
    = 0                                                          its exit code
    & kafka-console-consumer …                                   runs in the background to the end
    ? kafka-consumer-groups … ~ Stable                           repeated until it prints the text
    file NAME                                                    a file in `$T`; its lines follow after `|`
    without a node                                               no node runs; `$D` is tests/cli/kafka/data
    with 3 brokers                                               and a controller; `$B2` is broker 2
    with KEY=VALUE                                               a setting of the single node
    broker 2 stops                                               clean shutdown; `starts` restarts it

Other lines are comments. `python -m tests.cli.kafka.record` records the outputs again with Apache Kafka.
"""

import re
import shlex
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path

_NODE_STEP = re.compile(r"without a node|with (\d+ brokers|\S+?=.+)|broker \d+ (starts|stops)")
GOLDEN = Path(__file__).parent / "golden"
DATA = Path(__file__).parent / "data"


@dataclass(frozen=True)
class Tool:
    """A tool, with Kafka's Java class and Ottla's command."""

    java_class: str
    command: str


_TOOLS = "org.apache.kafka.tools."
TOOLS = {
    "kafka-topics": Tool(f"{_TOOLS}TopicCommand", "topics-tool"),
    "kafka-console-producer": Tool(f"{_TOOLS}ConsoleProducer", "console-producer"),
    "kafka-console-consumer": Tool(f"{_TOOLS}consumer.ConsoleConsumer", "console-consumer"),
    "kafka-consumer-groups": Tool(f"{_TOOLS}consumer.group.ConsumerGroupCommand", "consumer-groups"),
    "kafka-share-groups": Tool(f"{_TOOLS}consumer.group.ShareGroupCommand", "share-groups"),
    "kafka-console-share-consumer": Tool(f"{_TOOLS}consumer.ConsoleShareConsumer", "console-share-consumer"),
    "kafka-acls": Tool(f"{_TOOLS}AclCommand", "acls-tool"),
    "kafka-configs": Tool(f"{_TOOLS}ConfigCommand", "configs"),
    "kafka-dump-log": Tool(f"{_TOOLS}DumpLogSegments", "dump-log"),
    "kafka-get-offsets": Tool(f"{_TOOLS}GetOffsetShell", "get-offsets"),
    "kafka-delegation-tokens": Tool(f"{_TOOLS}DelegationTokenCommand", "delegation-tokens"),
    "kafka-delete-records": Tool(f"{_TOOLS}DeleteRecordsCommand", "delete-records"),
    "kafka-log-dirs": Tool(f"{_TOOLS}LogDirsCommand", "log-dirs"),
    "kafka-groups": Tool(f"{_TOOLS}GroupsCommand", "groups-tool"),
    "kafka-cluster": Tool(f"{_TOOLS}ClusterTool", "cluster-tool"),
    "kafka-features": Tool(f"{_TOOLS}FeatureCommand", "features"),
    "kafka-transactions": Tool(f"{_TOOLS}TransactionsCommand", "transactions-tool"),
    "kafka-metadata-quorum": Tool(f"{_TOOLS}MetadataQuorumCommand", "metadata-quorum"),
    "kafka-broker-api-versions": Tool(f"{_TOOLS}BrokerApiVersionsCommand", "broker-api-versions"),
    "kafka-leader-election": Tool(f"{_TOOLS}LeaderElectionCommand", "leader-election"),
    "kafka-reassign-partitions": Tool(f"{_TOOLS}reassign.ReassignPartitionsCommand", "reassign-partitions"),
    "kafka-producer-perf-test": Tool(f"{_TOOLS}ProducerPerformance", "producer-perf-test"),
    "kafka-consumer-perf-test": Tool(f"{_TOOLS}ConsumerPerformance", "consumer-perf-test"),
    "kafka-e2e-latency": Tool(f"{_TOOLS}EndToEndLatency", "e2e-latency"),
    "kafka-verifiable-producer": Tool(f"{_TOOLS}VerifiableProducer", "verifiable-producer"),
    "kafka-verifiable-consumer": Tool(f"{_TOOLS}VerifiableConsumer", "verifiable-consumer"),
    "kafka-share-consumer-perf-test": Tool(f"{_TOOLS}ShareConsumerPerformance", "share-consumer-perf-test"),
    "kafka-verifiable-share-consumer": Tool(f"{_TOOLS}VerifiableShareConsumer", "verifiable-share-consumer"),
    "kafka-metadata-shell": Tool("org.apache.kafka.shell.MetadataShell", "metadata-shell"),
}


@dataclass(frozen=True)
class Output:
    """Masked output and exit code of a command."""

    out: str
    err: str
    code: int


@dataclass
class Step:
    """One step of a transcript. `kind` is the first character of its line, `file`, `broker` or `#`."""

    kind: str
    text: str
    stdin: list[str] = field(default_factory=list)
    out: str = ""
    err: str = ""
    code: int = 0

    @property
    def expected(self) -> Output:
        return Output(self.out, self.err, self.code)

    def words(self, variables: dict[str, str]) -> list[str]:
        """Return the command, split into words, with its variables replaced. The first word is the tool."""
        text = self.text.rpartition(" ~ ")[0] if self.kind == "?" else self.text
        for variable, value in variables.items():
            text = text.replace(variable, value)
        return shlex.split(text)

    @property
    def awaited(self) -> str:
        """The text that a `?` step waits for."""
        return self.text.rpartition(" ~ ")[2]


def read_transcript(path: Path) -> list[Step]:
    steps: list[Step] = []
    for line in path.read_text().splitlines():
        sign, _, rest = line.partition(" ")
        if sign in ("$", "&", "?", "file") or _NODE_STEP.fullmatch(line):
            steps.append(Step(sign, rest))
        elif sign in ("<", "|"):
            steps[-1].stdin.append(rest)
        elif sign in (">", ">~"):
            steps[-1].out += rest + ("\n" if sign == ">" else "")
        elif sign in ("!", "!~"):
            steps[-1].err += rest + ("\n" if sign == "!" else "")
        elif sign == "=":
            steps[-1].code = int(rest)
        else:
            steps.append(Step("#", line))
    return steps


def brokers_of(steps: list[Step]) -> int:
    """Return the number of brokers of a transcript: 1 is a combined node, 0 means no node."""
    if any(step.kind == "without" for step in steps):
        return 0
    counts = [
        step.text.split()[0] for step in steps if step.kind == "with" and step.text.endswith(" brokers")
    ]
    return int(counts[0]) if counts else 1


def settings_of(steps: list[Step]) -> dict[str, str]:
    """Return the settings of a transcript's single node."""
    pairs = (step.text.partition("=") for step in steps if step.kind == "with" and "=" in step.text)
    return {key: value for key, _, value in pairs}


def transcript_text(steps: list[Step]) -> str:
    return "".join(f"{line}\n" for step in steps for line in _lines(step))


def _lines(step: Step) -> Iterator[str]:
    if step.kind == "#":
        yield step.text
        return
    yield f"{step.kind} {step.text}"
    yield from (f"{'|' if step.kind == 'file' else '<'} {line}".rstrip() for line in step.stdin)
    if step.kind == "$":
        yield from _stream(">", step.out)
        yield from _stream("!", step.err)
        yield f"= {step.code}"


def _stream(sign: str, text: str) -> Iterator[str]:
    *lines, rest = text.split("\n")
    yield from (f"{sign} {line}" if line else sign for line in lines)
    if rest:
        yield f"{sign}~ {rest}"
