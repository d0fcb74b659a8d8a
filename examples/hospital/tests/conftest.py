"""Fixtures that run the services against a real in-process broker and an in-memory registry."""

import os
import subprocess
import sys
from collections.abc import Iterator
from importlib.resources import files
from tempfile import TemporaryDirectory

import pytest

from ottla.testing import Kafka, broker

os.environ["SCHEMA_REGISTRY_URL"] = "mock://hospital"
_FOLDER = TemporaryDirectory()
os.environ["DATABASE_URL"] = f"sqlite:///{_FOLDER.name}/admissions.db"


def pytest_unconfigure() -> None:
    _FOLDER.cleanup()


@pytest.fixture
def cluster() -> Iterator[Kafka]:
    """A new broker with the topics of the hospital."""
    from hospital import settings  # it reads the variables above

    with broker() as kafka:
        settings.KAFKA["bootstrap.servers"] = kafka.bootstrap
        apply = ["apply", str(files("hospital") / "cluster/topics.yaml"), kafka.bootstrap, "--yes"]
        subprocess.run(
            [sys.executable, "-m", "ottla", *apply],
            env=os.environ | {"REPLICAS": "1", "TIERED": "false"},
            check=True,
        )
        yield kafka
