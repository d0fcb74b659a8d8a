"""An encrypted backup with a full and an incremental copy, which the current code continues and restores."""

from collections.abc import Iterator

from ottla.client import TopicPartition
from ottla.client.blocking import Admin
from tests.support.nodes.ottla_node import ottla_node
from tests.system.upgrade.site import Site

_INFUSIONS = TopicPartition("infusions", 0)


def store_and_check(site: Site) -> Iterator[None]:
    store, key = site.directory / "backup", site.directory / "backup.key"

    def back_up(dose: str) -> None:
        site.produce("infusions", dose)
        site.ottla("backup", "run", store, site.bootstrap, "--key-file", key)

    site.ottla("backup", "key", key)
    back_up("10 mg")
    with site.admin() as admin:
        admin.alter_group_offsets("pharmacy", {_INFUSIONS: 1})
    back_up("20 mg")

    yield

    site.ottla("backup", "verify", store, "--key-file", key)
    back_up("30 mg")
    site.ottla("restore", "cluster", store, "--key-file", key, "--dir", site.directory / "restored/data")
    with ottla_node(site.directory / "restored") as node, Admin(bootstrap_servers=node.bootstrap) as admin:
        assert site.values("infusions", bootstrap_servers=node.bootstrap) == ["10 mg", "20 mg", "30 mg"]
        assert admin.fetch_group_offsets("pharmacy")[_INFUSIONS].offset == 1
