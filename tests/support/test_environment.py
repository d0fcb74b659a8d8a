"""Tests inherit no variable that changes their result."""

import pytest

from tests.support.environment import isolated


@pytest.mark.parametrize(
    "name",
    ["SCHEMA_REGISTRY_URL", "KAFKA_OPTS", "OTTLA_PASSWORD", "http_proxy", "COLUMNS", "LC_ALL", "PGHOST"],
)
def test_a_setting_of_the_user_is_removed(name: str) -> None:
    assert isolated({name: "value"}) == isolated({})


def test_only_the_installation_of_packages_keeps_the_proxy() -> None:
    assert isolated({"https_proxy": "http://proxy"}) == isolated({}) | {"PIP_PROXY": "http://proxy"}
