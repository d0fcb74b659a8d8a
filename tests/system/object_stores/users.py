"""The four users of object storage. Each writes records to a bucket, deletes some, and reads them back."""

import json
import os
import re
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from ottla.connect import ConnectError
from ottla.connect.connectors.object_storage.sink import S3SinkConnector
from ottla.testing import SinkDriver, broker
from tests.support.waiting import wait_until
from tests.system.backup.commands import committed, ottla
from tests.system.object_stores.amazon import BUCKET, SECRET, USER, Amazon
from tests.system.tiering.tiered_cluster import tiered_cluster

_URL = f"s3://{BUCKET}/ward"
_PLUGIN = "io.aiven.kafka.tieredstorage"


class Refused(Exception):
    """A user of the bucket has reported a failure."""


@dataclass
class Trial:
    amazon: Amazon
    directory: Path
    topic: str
    before_writing: Callable[[], object]
    before_reading: Callable[[], object]


def backup(trial: Trial) -> None:
    with broker() as kafka:
        kafka.produce(trial.topic, b"a", b"b")
        trial.before_writing()
        _command(trial, "backup", "run", _URL, kafka.bootstrap)
        trial.before_reading()
        _command(trial, "restore", "topics", _URL, kafka.bootstrap, "--topic", trial.topic, "--as", "copy")
        assert [record.value for record in kafka.read("copy")] == [b"a", b"b"]


def standby(trial: Trial) -> None:
    with broker() as kafka:
        kafka.produce(trial.topic, b"a", b"b")
        _command(trial, "backup", "run", _URL, kafka.bootstrap)

    trial.amazon.requests.clear()
    trial.before_writing()
    trial.before_reading()
    report = _command(trial, "standby", "promote", _URL, "--dir", trial.directory / "second", "--json")
    assert json.loads(report)["endOffsets"][trial.topic] == [2]
    assert {request.action for request in trial.amazon.requests} == {"GetObject", "ListObjectsV2"}


def tiering(trial: Trial) -> None:
    settings = {
        "ottla.remote.log.storage.url": "",
        "remote.log.storage.system.enable": "true",
        "remote.log.storage.manager.class.name": f"{_PLUGIN}.RemoteStorageManager",
        "rsm.config.storage.backend.class": f"{_PLUGIN}.storage.s3.S3Storage",
        "rsm.config.storage.s3.bucket.name": BUCKET,
        "rsm.config.storage.s3.endpoint.url": trial.amazon.url,
        "rsm.config.storage.aws.access.key.id": USER,
        "rsm.config.storage.aws.secret.access.key": SECRET,
        "rsm.config.key.prefix": "ward/",
    }
    trial.before_writing()
    with tiered_cluster(trial.directory, properties=settings, topic=trial.topic) as tiered:

        def holds(condition: Callable[[], bool]) -> bool:
            log = tiered.cluster.nodes[1].output.read_text()
            if refusal := re.search(r"can't be used: (AccessDenied|InvalidObjectState|InvalidToken).*", log):
                raise Refused(refusal[0])
            return condition()

        tiered.create()
        tiered.write(2)
        wait_until(lambda: holds(lambda: len(tiered.local_segments(1)) == 1))

        trial.before_reading()
        bootstrap = tiered.cluster.bootstrap
        wait_until(lambda: holds(lambda: committed(bootstrap, trial.topic, timeout_s=2) == tiered.committed))

        tiered.tool("topics", "--delete", "--topic", trial.topic)
        wait_until(lambda: holds(lambda: not any(trial.topic in key for key in list(trial.amazon.objects))))


def sink(trial: Trial) -> None:
    config = {
        "topics": trial.topic,
        "topics.dir": "ward",
        "s3.bucket.name": BUCKET,
        "s3.part.size": 5 * 2**20,
        "store.url": trial.amazon.url,
        "aws.access.key.id": USER,
        "aws.secret.access.key": SECRET,
    }
    values = ["a", "b" * 5 * 2**20, "c"]
    trial.before_writing()
    try:
        with SinkDriver(S3SinkConnector, config, timeout_ms=20_000) as driver:
            for value in values:
                if value == values[-1]:
                    trial.before_reading()
                    driver.restart()
                driver.write(value)
                driver.commit()
    except ConnectError as error:
        raise Refused(str(error)) from None

    objects = sorted(trial.amazon.objects.items())
    assert [json.loads(stored.content) for key, stored in objects if key.endswith(".json")] == values
    assert not [key for key, _ in objects if key.endswith(".staged")]


def _command(trial: Trial, *arguments: object) -> str:
    """Run a command. Commands take all their S3 settings from the environment."""
    endpoint = "AWS_ENDPOINT_URL_S3" if "AWS_ENDPOINT_URL_S3" in os.environ else "AWS_ENDPOINT_URL"
    variables = {endpoint: trial.amazon.url, "AWS_ACCESS_KEY_ID": USER, "AWS_SECRET_ACCESS_KEY": SECRET}
    try:
        return ottla(*arguments, variables=variables)
    except AssertionError as failure:
        if str(failure).startswith("exit code") and "Traceback" not in str(failure):
            raise Refused(" ".join(str(failure).split())) from None
        raise
