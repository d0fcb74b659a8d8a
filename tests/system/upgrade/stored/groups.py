"""The committed offsets of a classic group and of a consumer group."""

from collections.abc import Iterator

from tests.system.upgrade.site import Site


def store_and_check(site: Site) -> Iterator[None]:
    site.produce("results", "sodium", "potassium", "glucose", "urea", "calcium", "iron")
    assert site.run("read_results").splitlines() == ["0 1", "0 1"]

    yield

    assert site.run("read_results").splitlines() == ["2 3", "2 3"], "a group repeats or skips records"
