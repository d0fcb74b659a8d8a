"""Tests that the local registry is the default only when the local broker is used."""

import pytest

from ottla.cli.java.exceptions import JavaException
from ottla.cli.targets.addresses import REGISTRY, resolve_target
from ottla.cli.tool_formats.registered_json import RegisteredJson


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
def test_the_default_registry_is_used_only_with_default_addresses(
    options: dict[str, str], registry: str | None
) -> None:
    assert resolve_target(dict(options)).find(REGISTRY) == registry


def test_formatters_and_readers_have_no_default_registry_if_they_have_a_login() -> None:
    RegisteredJson({})
    with pytest.raises(JavaException, match=r"Missing required configuration .schema\.registry\.url"):
        RegisteredJson({"basic.auth.user.info": "own:key"})
