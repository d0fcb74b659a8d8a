"""A processor's deadlines and its timer's due time, with a backlog that builds up during the upgrade."""

import time
from collections.abc import Iterator

from ottla.client.blocking import Producer
from tests.support.waiting import wait_until
from tests.system.upgrade.site import Site


def store_and_check(site: Site) -> Iterator[None]:
    state = site.directory / "triage-state"
    with site.admin() as admin:
        admin.create_topic("unseen", 1)
        site.produce("triage", "seen nobody")
        app = site.launch("report_unseen", state)
        wait_until(lambda: admin.fetch_group_offsets("triage"), timeout_s=120, details=lambda: app.output)

    site.produce("triage", "arrived ana", "arrived luis")
    deadline_s = time.time() + 30
    wait_until(lambda: len(site.records("triage-deadlines-changelog")), equals=2, details=lambda: app.output)
    app.stop()

    yield

    with Producer(bootstrap_servers=site.bootstrap) as producer:
        for event in (*["seen nobody"] * 100, "seen ana"):
            producer.enqueue("triage", event, partition=0)
    wait_until(lambda: time.time() > deadline_s, timeout_s=60)
    app = site.launch("report_unseen", state)
    wait_until(lambda: site.values("unseen"), timeout_s=120, interval_s=0.3, details=lambda: app.output)
    app.stop()
    assert site.values("unseen") == ["luis"]
