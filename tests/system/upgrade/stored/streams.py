"""A Streams application's offsets, repartition topic, changelog and local state."""

import re
import shutil
from collections.abc import Iterator

from tests.support.waiting import wait_until
from tests.system.upgrade.site import Program, Site


def store_and_check(site: Site) -> Iterator[None]:
    state = site.directory / "alarm-state"

    def count(*alarms: str, totals: dict[str, int]) -> Program:
        site.produce("alarms", *alarms)
        app = site.launch("count_alarms", state)
        wait_until(
            lambda: _totals(site), equals=totals, timeout_s=120, interval_s=0.3, details=lambda: app.output
        )
        return app

    with site.admin() as admin:
        admin.create_topic("alarm-totals", 1)
    count("Ana", "Luis", "luis", "LUIS", totals={"ana": 1, "luis": 3}).stop()
    count("ana", totals={"ana": 2, "luis": 3})
    last_change = site.records("alarm-counts-counts-changelog")[-1].offset

    yield

    app = count("ana", "eva", totals={"ana": 3, "luis": 3, "eva": 1})
    app.stop()
    restored = re.findall(r"records to restore: (\d+)", app.output)
    assert all(int(total) <= last_change for total in restored), "the local state was not used"

    # Without local state, the count for Luis comes from the changelog that the earlier release wrote.
    shutil.rmtree(state)
    count("luis", "juan", totals={"ana": 3, "luis": 4, "eva": 1, "juan": 1}).stop()


def _totals(site: Site) -> dict[str, int]:
    return {record.key.decode(): int(record.value) for record in site.records("alarm-totals")}
