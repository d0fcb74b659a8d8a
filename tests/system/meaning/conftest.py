import pytest

from tests.system.meaning.world import running_world


@pytest.fixture(scope="package")
def world(tmp_path_factory):
    with running_world(tmp_path_factory.mktemp("meaning")) as running:
        yield running
