"""AlterReplicaLogDirs for partitions that do not exist yet."""

from pathlib import Path

from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.messages.alter_replica_log_dirs_request import (
    AlterReplicaLogDir,
    AlterReplicaLogDirsRequest,
    AlterReplicaLogDirTopic,
)
from ottla.protocol.wire.messages.create_partitions_request import (
    CreatePartitionsRequest,
    CreatePartitionsTopic,
)
from ottla.protocol.wire.messages.delete_topics_request import DeleteTopicsRequest
from tests.support.waiting import wait_until
from tests.system.differential.recorder import Recorder


def preferred_directories(recorder: Recorder, root: Path) -> None:
    """`root` has the log directories `one` and `two`. Without a request, partitions go to the emptier one."""

    def alter(label: str, topic: str, *directories: str, partitions: tuple[int, ...] = (0,)) -> None:
        topics = [AlterReplicaLogDirTopic(name=topic, partitions=list(partitions))]
        dirs = [AlterReplicaLogDir(path=f"{root}/{name}", topics=topics) for name in directories]
        recorder.record(label, "alter_replica_log_dirs", 2, AlterReplicaLogDirsRequest(dirs=dirs))

    def record_directory(label: str, partition: str) -> None:
        recorder.add(label, [path.parent.name for path in root.glob(f"*/{partition}")])

    def create(label: str, topic: str) -> None:
        recorder.create(topic)
        record_directory(label, f"{topic}-0")

    def delete(topic: str) -> None:
        response = recorder.send(
            "delete_topics", 5, DeleteTopicsRequest(topic_names=[topic], timeout_ms=10_000)
        )
        assert response.responses[0].error_code == ErrorCode.NONE, response
        wait_until(lambda: not any(root.glob(f"*/{topic}-0")))
        recorder.wait_for_no_topic(topic)

    alter("an unknown topic", "many", "two", partitions=tuple(range(20)))
    recorder.create("many", 20)
    record_directory("all partitions are in that directory", "many-*")
    create("without a request", "plain")

    alter("an unknown partition", "plain", "two", partitions=(1,))
    added = CreatePartitionsTopic(name="plain", count=2, assignments=None)
    recorder.send("create_partitions", 3, CreatePartitionsRequest(topics=[added], timeout_ms=10_000))
    recorder.wait_for_topic("plain", 2)
    record_directory("an added partition", "plain-1")

    for topic, directories in {
        "changed": ("one", "two"),
        "changed.back": ("two", "one"),
        "then.unknown": ("two", "three"),
        "then.with.slash": ("two", "one/"),
        "only.unknown": ("three",),
    }.items():
        for number, directory in enumerate(directories):
            alter(f"request {number} of {topic}", topic, directory)
        create(topic, topic)
    for topic, directories in {"twice": ("one", "two"), "twice.unknown": ("two", "three")}.items():
        alter(f"request of {topic}", topic, *directories)
        create(topic, topic)
    alter("invalid partitions", "many", "two", partitions=(-1, 2**31 - 1, -1))
    alter("no partitions", "many", "two", partitions=())
    for label, topic in {"an invalid name": "a/b", "an empty name": "", "a long name": "n" * 300}.items():
        alter(label, topic, "two")
    alter("the longest name", "n" * 249, "two")
    recorder.create("n" * 249)
    record_directory("created with the longest name", "nnn*-0")

    delete("changed")
    create("a request counts once", "changed")
    alter("its current directory", "changed", "one")
    delete("changed")
    alter("a deleted topic", "changed", "two")
    create("created again", "changed")
    alter("a partition that a topic never gets", "only.unknown", "two", partitions=(1,))
    delete("only.unknown")
    recorder.create("only.unknown", 2)
    record_directory("a request outlives the topic", "only.unknown-1")
