"""Check that tests don't inherit environment variables that could change their results."""

import pytest

from tests.support.environment import isolated


@pytest.mark.parametrize(
    "name",
    ["SCHEMA_REGISTRY_URL", "KAFKA_OPTS", "OTTLA_PASSWORD", "http_proxy", "COLUMNS", "LC_ALL", "PGHOST"],
)
def test_a_user_environment_variable_is_removed(name: str) -> None:
    assert isolated({name: "value"}) == isolated({})


def test_the_proxy_is_kept_only_for_package_installation() -> None:
    assert isolated({"https_proxy": "http://proxy"}) == isolated({}) | {"PIP_PROXY": "http://proxy"}
