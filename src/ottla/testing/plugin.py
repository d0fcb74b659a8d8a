"""Fixtures for pytest, which are available when the package is installed.

`kafka` is a broker in this process, `kafka_process` one in its own process. Each starts once for all tests.
`kafka_topic` is a new topic for each test, and `schema_registry_url` a new registry.
`streams_driver` runs a Streams application, and needs the extra `streams`. The other fixtures need `server`.
"""

from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from typing import TYPE_CHECKING

import pytest

from ottla.extras import MissingExtra, check_server_is_installed, needs_extra
from ottla.host.windows import NeedsUnix, require_unix

if TYPE_CHECKING:
    from ottla.streams import App, Driver
    from ottla.testing.kafka import Kafka


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.getgroup("ottla").addoption(
        "--streams-seeds",
        type=int,
        default=3,
        metavar="COUNT",
        help="how often tests with `streams_driver` run in the simulator, each time with other faults (3)",
    )


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    if "streams_driver" in metafunc.fixturenames:
        seeds = range(1, metafunc.config.getoption("--streams-seeds") + 1)
        ids = ["no-faults", *(f"seed-{seed}" for seed in seeds)]
        metafunc.parametrize("streams_driver", [None, *seeds], ids=ids, indirect=True)


@pytest.fixture(scope="session", autouse=True)
def _ottla_state_dir(tmp_path_factory: pytest.TempPathFactory) -> Iterator[None]:
    """Keep the state of applications under test out of the home directory, also in child processes."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("OTTLA_STATE_DIR", str(tmp_path_factory.getbasetemp() / "ottla-state"))
        yield


@pytest.fixture(scope="session")
def kafka() -> "Iterator[Kafka]":
    """A running broker on a free port."""
    with _fails_without("server"):
        require_unix("The test broker")
        from ottla.testing.brokers import broker

    with broker() as running:
        yield running


@pytest.fixture(scope="session")
def kafka_process() -> "Iterator[Kafka]":
    """A running broker in a process of its own."""
    with _fails_without("server"):
        require_unix("The test broker")
        check_server_is_installed()
        from ottla.testing.brokers import broker_process

    with broker_process() as running:
        yield running


@pytest.fixture
def schema_registry_url(kafka: "Kafka") -> Iterator[str]:
    """The address of an empty schema registry, for Ottla's client and for any other."""
    with _fails_without("server"):
        check_server_is_installed()
        from ottla.testing.registries import schema_registry

    with schema_registry(kafka) as url:
        yield url


@pytest.fixture
def kafka_topic(kafka: "Kafka") -> str:
    """The name of a new topic on `kafka`."""
    return kafka.topic()


@pytest.fixture
def streams_driver(request: pytest.FixtureRequest) -> "Iterator[Callable[[App], Driver]]":
    """Creates a driver for an application. The test runs once without faults, and then in the simulator."""
    with _fails_without("streams"):
        from ottla.streams import TopologyTestDriver

    if request.param is None:
        yield TopologyTestDriver
        return
    with _fails_without("streams"):
        from ottla.testing.streams import SimulatedTestDriver

    with ExitStack() as stack:
        yield lambda app: stack.enter_context(SimulatedTestDriver(app, seed=request.param))


@contextmanager
def _fails_without(extra: str) -> Iterator[None]:
    """Fail the test with one line, and without a traceback, if the block misses a package or Unix."""
    try:
        with needs_extra(extra):
            yield
    except (MissingExtra, NeedsUnix) as error:
        raise pytest.fail.Exception(str(error), pytrace=False) from None
