"""pytest fixtures, which are available automatically once the package is installed.

`kafka` provides a new broker for each test, while `kafka_process` provides one that runs in its own process
and is shared by all tests. `kafka_topic` creates a new topic for each test, and `schema_registry_url` starts
a new registry. `streams_driver` runs a Streams application, and needs the `streams` extra. The other fixtures
need the `server` extra.

pytest loads this module in every project that has Ottla installed. It must therefore work with old pytest
versions, and must not depend on other plug-ins or add fixtures to unrelated tests.
"""

from __future__ import annotations  # pytest 6 doesn't export the types used below

import os
import shutil
import tempfile
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from functools import partial
from typing import TYPE_CHECKING, Final

import pytest

from ottla.client.consuming.process_exit import spare_this_process
from ottla.extras import MissingExtra, check_server_is_installed, needs_extra
from ottla.host.windows import NeedsUnix, require_unix

if TYPE_CHECKING:
    from ottla.streams import App, Driver
    from ottla.testing.kafka import Kafka

_STATE_VARIABLE: Final = "OTTLA_STATE_DIR"


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.getgroup("ottla").addoption(
        "--streams-seeds",
        type=int,
        default=3,
        metavar="COUNT",
        help="how many times `streams_driver` tests run in the simulator, with new faults each time (3)",
    )


def pytest_configure(config: pytest.Config) -> None:
    """Keep applications under test from ending pytest, and from storing state in the home directory."""
    sparing = ExitStack()
    sparing.enter_context(spare_this_process())
    config.add_cleanup(sparing.close)

    with suppress(OSError):  # unrelated tests must still run if there is no writable temporary directory
        directory = tempfile.mkdtemp(prefix="ottla-state-")
        config.add_cleanup(partial(_remove_state, directory, os.environ.get(_STATE_VARIABLE)))
        os.environ[_STATE_VARIABLE] = directory  # child processes inherit it


def _remove_state(directory: str, previous: str | None) -> None:
    shutil.rmtree(directory, ignore_errors=True)
    if previous is None:
        os.environ.pop(_STATE_VARIABLE, None)
    else:
        os.environ[_STATE_VARIABLE] = previous


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    # Look for the private name, because a project may define its own `streams_driver`.
    if "_ottla_seed" in metafunc.fixturenames:
        seeds = range(1, metafunc.config.getoption("--streams-seeds") + 1)
        ids = ["no-faults", *(f"seed-{seed}" for seed in seeds)]
        metafunc.parametrize("_ottla_seed", [None, *seeds], ids=ids)


@pytest.fixture
def kafka() -> Iterator[Kafka]:
    """An empty broker on a free port, for this test only."""
    with _fails_without("server"):
        require_unix("The test broker")
        from ottla.testing.brokers import broker

    with broker() as running:
        yield running


@pytest.fixture(scope="session")
def kafka_process() -> Iterator[Kafka]:
    """A broker in its own process. All tests share it, so fixtures of any scope can use it."""
    with _fails_without("server"):
        require_unix("The test broker")
        check_server_is_installed()
        from ottla.testing.brokers import broker_process

    with broker_process() as running:
        yield running


@pytest.fixture
def schema_registry_url(kafka: Kafka) -> Iterator[str]:
    """The URL of an empty schema registry, which works with Ottla's client or any other."""
    with _fails_without("server"):
        check_server_is_installed()
        from ottla.testing.registries import schema_registry

    with schema_registry(kafka) as url:
        yield url


@pytest.fixture
def kafka_topic(kafka: Kafka) -> str:
    """The name of a new topic on `kafka`."""
    return kafka.topic()


@pytest.fixture
def streams_driver(_ottla_seed: int | None) -> Iterator[Callable[[App], Driver]]:
    """A factory for application drivers. The test runs once without faults, and then in the simulator."""
    with _fails_without("streams"):
        from ottla.streams import TopologyTestDriver

    if _ottla_seed is None:
        yield TopologyTestDriver
        return

    with _fails_without("streams"):
        from ottla.testing.streams import SimulatedTestDriver

    with ExitStack() as stack:
        yield lambda app: stack.enter_context(SimulatedTestDriver(app, seed=_ottla_seed))


@contextmanager
def _fails_without(extra: str) -> Iterator[None]:
    """Fail the test with a one-line message if a required package is missing, or the OS must be Unix."""
    try:
        with needs_extra(extra):
            yield
    except (MissingExtra, NeedsUnix) as error:
        raise pytest.fail.Exception(str(error), pytrace=False) from None
