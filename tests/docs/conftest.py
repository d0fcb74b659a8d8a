"""The image fixture for tests that have a Docker engine."""

import pytest

from tests.docs.deployment import shell
from tests.support.paths import ROOT


@pytest.fixture(scope="session")
def image() -> None:
    shell("docker build -t ottla -t ottla:7.6.0 .", ROOT)
