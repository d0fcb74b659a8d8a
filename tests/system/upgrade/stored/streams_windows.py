"""A Streams application's open windows, and the changelog that an earlier release created for them."""

import shutil
import time
from collections.abc import Iterator

from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from tests.support.waiting import wait_until
from tests.system.upgrade.site import Program, Site

_DAY_MS = 86_400_000
_CHANGELOG = ConfigResource(ConfigResourceType.TOPIC, "daily-doses-doses-changelog")


def store_and_check(site: Site) -> Iterator[None]:
    state = site.directory / "dose-state"
    now_ms = int(time.time() * 1000)

    def count_dose(*arguments: str, total: int) -> Program:
        site.produce("doses", str(now_ms), key="ana")
        app = site.launch("count_doses", state, *arguments)
        wait_until(
            lambda: site.values("dose-totals"),
            equals=[str(number + 1) for number in range(total)],
            timeout_s=120,
            interval_s=0.3,
            details=lambda: app.output,
        )
        return app

    with site.admin() as admin:
        admin.create_topic("dose-totals", 1)
    if site.release.version == "0.1.0":
        count_dose(total=1)
        assert _retention_days(site) == 1 + 1
    else:
        count_dose("upgraded", total=1)

    yield

    site.produce("doses", str(now_ms - _DAY_MS), key="ana")  # a closed window stays closed
    count_dose("upgraded", total=2).stop()
    assert _retention_days(site) == 1 + 7

    shutil.rmtree(state)
    count_dose("upgraded", total=3).stop()


def _retention_days(site: Site) -> float:
    with site.admin() as admin:
        entries = admin.describe_configs([_CHANGELOG])[_CHANGELOG]
    return next(int(entry.value or 0) for entry in entries if entry.name == "retention.ms") / _DAY_MS
