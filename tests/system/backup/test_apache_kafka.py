"""Tests for backing up Apache Kafka and starting it on the restored directories."""

from pathlib import Path

import pytest
from confluent_kafka import Producer

from ottla.client.blocking import Admin
from ottla.protocol.ids import TopicPartition
from tests.support.oracle.apache_kafka import ApacheKafka, apache_kafka
from tests.support.waiting import wait_until
from tests.system.backup.commands import committed, is_ready, ottla, standby

pytestmark = pytest.mark.needs("kafka")
VITALS = TopicPartition("vitals", 0)


def write(bootstrap: str, value: bytes, *, commits: bool) -> None:
    producer = Producer({"bootstrap.servers": bootstrap, "transactional.id": "t"})
    producer.init_transactions(60)
    producer.begin_transaction()
    producer.produce("vitals", value)
    producer.flush(60)
    if commits:
        producer.commit_transaction(60)


def state(admin: Admin) -> list[object]:
    shared = admin.fetch_share_group_offsets("jobs")[VITALS]
    return [
        sorted(admin.describe_configs(["vitals"])["vitals"]),
        admin.fetch_group_offsets("ward"),
        shared and shared[0],
        admin.describe_users(),
        admin.describe_quotas([], strict=False),
    ]


@pytest.mark.slow
@pytest.mark.parametrize("is_static", [False, True])
def test_apache_kafka_resumes_from_its_backup(is_static: bool, tmp_path: Path) -> None:
    with (
        apache_kafka(tmp_path / "old", static_voter=is_static) as old,
        Admin(bootstrap_servers=old.bootstrap) as admin,
    ):
        admin.create_topic("vitals", configs={"retention.ms": 10**10})
        admin.set_password("ana", "secret")
        admin.alter_quotas((("user", "ana"),), {"producer_byte_rate": 1000})
        write(old.bootstrap, b"committed", commits=True)
        ottla("backup", "run", tmp_path / "backup", old.bootstrap)
        write(old.bootstrap, b"open", commits=False)
        admin.alter_group_offsets("ward", {VITALS: 1})
        admin.alter_share_group_offsets("jobs", {VITALS: 1})
        before = state(admin)
        ottla("backup", "run", tmp_path / "backup", old.bootstrap)
    new = ApacheKafka(tmp_path / "new", static_voter=is_static)
    ottla(
        "restore",
        "cluster",
        tmp_path / "backup",
        "--config",
        new.configure(),
        *(() if is_static else ("--standalone",)),
    )
    try:
        new.start()
        write(new.bootstrap, b"new", commits=True)
        wait_until(lambda: committed(new.bootstrap, "vitals"), equals=[b"committed", b"new"])
        with Admin(bootstrap_servers=new.bootstrap) as admin:
            assert state(admin) == before
    finally:
        new.kill()


@pytest.mark.slow
def test_apache_kafka_starts_on_a_promoted_standby_with_the_same_offsets(tmp_path: Path) -> None:
    url = tmp_path / "backup"
    new = ApacheKafka(tmp_path / "new")
    target = ("--config", new.configure(), "--brokers=1")
    with apache_kafka(tmp_path / "old") as old, Admin(bootstrap_servers=old.bootstrap) as admin:
        write(old.bootstrap, b"early", commits=True)
        ottla("backup", "run", url, old.bootstrap)
        with standby(url, *target) as (_, address):
            wait_until(lambda: is_ready(address))
            write(old.bootstrap, b"late", commits=True)
            wait_until(lambda: committed(old.bootstrap, "vitals"), equals=[b"early", b"late"])
            admin.alter_group_offsets("ward", {VITALS: 2})
            ottla("backup", "run", url, old.bootstrap)
            ottla("standby", "promote", url, *target, "--standalone")
        offsets = admin.fetch_group_offsets("ward")
    try:
        new.start()
        write(new.bootstrap, b"new", commits=True)
        wait_until(lambda: committed(new.bootstrap, "vitals"), equals=[b"early", b"late", b"new"])
        with Admin(bootstrap_servers=new.bootstrap) as admin:
            assert admin.fetch_group_offsets("ward") == offsets
    finally:
        new.kill()
