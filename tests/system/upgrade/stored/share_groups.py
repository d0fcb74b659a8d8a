"""A share group that began at the end of its topic, and has accepted, rejected and released records."""

from collections.abc import Iterator

from ottla.client import KafkaError, TopicPartition
from ottla.client.blocking import Admin, Producer
from tests.support.waiting import wait_until
from tests.system.upgrade.site import Site


def store_and_check(site: Site) -> Iterator[None]:
    skipped = ["before-the-group"] if site.release.version == "0.1.0" else []  # later groups skip nothing
    with site.admin() as admin:
        admin.create_topic("scans", 1)
    site.produce("scans", *skipped)
    worker = site.launch("read_scans", "knee")
    with site.admin() as admin:
        wait_until(lambda: _start_offset(admin), equals=len(skipped), details=lambda: worker.output)

    # The records arrive in one batch, so the worker exits before the released record is delivered again.
    with Producer(bootstrap_servers=site.bootstrap, linger_ms=60_000) as producer:
        for scan in ("hand", "knee", "blurred", "last"):
            producer.enqueue("scans", scan, partition=0)
    worker.wait_for("hand knee blurred last")

    yield

    site.produce("scans", "foot", "last")
    assert site.run("read_scans").split() == ["knee", "foot", "last"]


def _start_offset(admin: Admin) -> int | None:
    try:
        offset = admin.fetch_share_group_offsets("radiology").get(TopicPartition("scans", 0))
    except KafkaError:  # the group doesn't exist yet
        return None
    return offset.start_offset if offset else None
