"""A committed, an aborted and an open transaction, each with a record and a group's offset."""

from collections.abc import Iterator

from tests.system.upgrade.site import Site

_STAYS = ["ana", "luis", "eva", "juan"]


def store_and_check(site: Site) -> Iterator[None]:
    site.produce("stays", *_STAYS)
    site.launch("bill", "commit", "abort", "commit", "open").wait_for("The transaction is open.")

    yield

    assert site.values("bills") == ["ana", "luis"]
    with site.admin() as admin:
        assert admin.describe_transaction("billing").state == "Ongoing"

    site.run("bill", "commit", "commit")
    assert site.values("bills") == _STAYS
    written = site.values("bills", isolation_level="read_uncommitted")
    assert written == ["ana", "luis", "luis", "eva", "eva", "juan"]
