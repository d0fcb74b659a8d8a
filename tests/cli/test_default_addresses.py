"""The local registry belongs to the local broker, and to no other."""

import pytest

from ottla.cli.toolkit.addresses import REGISTRY, resolve_target


@pytest.mark.parametrize(
    ("options", "registry"),
    [
        ({"bootstrap_server": "localhost:9092"}, "http://localhost:8081"),
        (
            {"bootstrap_server": "127.0.0.1:9092", "connect": "http://localhost:8083/"},
            "http://localhost:8081",
        ),
        ({"bootstrap_server": "localhost:9092", "registry": "none"}, None),
        ({"bootstrap_server": "localhost:9092", "connect": "worker:8083"}, None),
        ({"bootstrap_server": "localhost:29092"}, None),
        ({"bootstrap_server": "broker:9092"}, None),
    ],
)
def test_only_default_addresses_keep_the_default_registry(
    options: dict[str, str], registry: str | None
) -> None:
    assert resolve_target(dict(options)).find(REGISTRY) == registry
