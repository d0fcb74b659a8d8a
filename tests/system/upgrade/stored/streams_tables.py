"""A table aggregation, for which 0.1.0 didn't store what it had added."""

from collections.abc import Iterator

import pytest

from tests.support.waiting import wait_until
from tests.system.upgrade.site import Program, Site


def store_and_check(site: Site) -> Iterator[None]:
    def run(age_min: int, ages: dict[str, int], counts: list[int]) -> Program:
        for patient, age in ages.items():
            site.produce("ages", str(age), key=patient)
        app = site.launch("count_beds", site.directory / "census-state", age_min)
        wait_until(
            lambda: [int(count) for count in site.values("census")],
            equals=counts,
            timeout_s=120,
            interval_s=0.3,
            details=lambda: app.output,
        )
        return app

    with site.admin() as admin:
        admin.create_topic("census", 1)
    run(80, {"ana": 70, "luis": 85, "eva": 90}, counts=[1, 2])

    yield

    run(80, {"eva": 40}, counts=[1, 2, 1]).stop()

    # Release 0.1.0 doesn't update the new store, so a rollback must make the next upgrade fill it again.
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("OTTLA_SOURCES", str(site.release.sources()))
        run(80, {"luis": 50, "mia": 95}, counts=[1, 2, 1, 0, 1]).stop()
    run(80, {"luis": 51, "leo": 99}, counts=[1, 2, 1, 0, 1, 2]).stop()

    # After the first start, a function may be edited. Ana was never counted, but Mia was.
    run(60, {"ana": 30, "mia": 30, "juan": 65}, counts=[1, 2, 1, 0, 1, 2, 1, 2]).stop()
