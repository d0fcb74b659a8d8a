"""State whose `int` keys are really eight digits of text, which `Long()` keeps."""

import shutil
from collections.abc import Iterator

from tests.support.waiting import wait_until
from tests.system.upgrade.site import Site

_PATIENT = "10234567"


def store_and_check(site: Site) -> Iterator[None]:
    state = site.directory / "visit-state"

    def count(key_type: str, totals: list[str]) -> None:
        app = site.launch("count_visits", state, key_type)
        wait_until(
            lambda: site.values("visit-totals"),
            equals=totals,
            timeout_s=120,
            interval_s=0.3,
            details=lambda: app.output,
        )
        app.stop()

    with site.admin() as admin:
        admin.create_topic("visit-totals", 1)
    site.produce("visits", "Monday", key=_PATIENT)
    count("int" if site.release.version == "0.1.0" else "Long", ["1"])

    yield

    site.produce("visits", "Tuesday", key=_PATIENT)
    site.launch("count_visits", state, "int").wait_for("Long()")

    shutil.rmtree(state)  # the count must come from the changelog that the earlier release wrote
    count("Long", ["1", "2"])
