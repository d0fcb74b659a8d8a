"""The directory that `ottla start` creates without any configuration."""

from collections.abc import Iterator

from ottla.client.blocking import Producer
from tests.support.nodes.ottla_node import ottla_node
from tests.system.upgrade.site import Site


def store_and_check(site: Site) -> Iterator[None]:
    with ottla_node(site.directory / "started") as node:
        assert node.process is not None, "the node was started"
        site.adopt(node.process)
        with Producer(bootstrap_servers=node.bootstrap) as producer:
            producer.send("greetings", "hello")

        yield

        node.start()
        assert site.values("greetings", bootstrap_servers=node.bootstrap) == ["hello"]
