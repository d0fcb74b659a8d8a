"""Tests that every public client method returns or raises a clear error, for any state and arguments."""

import asyncio
import threading
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from itertools import product
from typing import Any

import pytest

from ottla.client import CallTimedOut, KafkaError, TopicPartition, blocking
from tests.client.api.client_states import IMPATIENT_MS, STATES, Clients
from tests.client.api.every_call import (
    Api,
    Arguments,
    AsyncioApi,
    BlockingApi,
    NeverEnded,
    extremes,
    public_names,
)
from tests.support.waiting import wait_until

pytestmark = pytest.mark.integration

_APIS: dict[str, type[Api]] = {"asyncio": AsyncioApi, "blocking": BlockingApi}
_CLEAR_ERRORS = (KafkaError, RuntimeError, ValueError, TypeError)
_PARTITION = TopicPartition("pulse", 0)
_WORKING = [
    ("Producer", "open"),
    ("Producer", "transaction OPEN"),
    ("Consumer", "member"),
    ("ShareConsumer", "open"),
    ("Admin", "open"),
]
_CASE = ("api", "bootstrap", "kind", "state")


def _cases(
    states: list[tuple[str, str]], is_in_short_form: Callable[[str, str, str, str], bool]
) -> list[Any]:
    """Combine the states with both APIs and both systems."""
    return [
        pytest.param(
            *case,
            marks=[
                *([pytest.mark.needs("kafka")] if system == "apache" else []),
                *([] if is_in_short_form(*case) else [pytest.mark.slow]),
            ],
        )
        for api, system, (kind, state) in product(_APIS, ("ottla", "apache"), states)
        for case in [(api, system, kind, state)]
    ]


_STATE_CASES = _cases(
    [(kind, state) for kind, states in STATES.items() for state in states],
    lambda api, system, kind, state: (
        system == "ottla" or (api == "blocking" and (kind, state) in _WORKING[:3])
    ),
)
_EXTREME_CASES = _cases(_WORKING, lambda api, system, kind, state: (api, system) == ("asyncio", "ottla"))


@pytest.fixture
def api(request: pytest.FixtureRequest) -> Iterator[Api]:
    """An API. Afterwards, its clients must have left no task and no thread. An open socket is a warning."""
    created = _APIS[request.param]()

    def running() -> set[object]:
        threads = {each for each in threading.enumerate() if each.name.startswith("ottla.")}
        return {*asyncio.all_tasks(created.loop), *threads}

    before = running()
    yield created
    wait_until(lambda: running() <= before)


@pytest.fixture
def clients(api: Api, bootstrap: str, topic: str) -> Iterator[Clients]:
    with blocking.Producer(bootstrap_servers=bootstrap, retry_backoff_ms=5) as writer:
        yield Clients(api, bootstrap, topic, writer)


def _faults(api: Api, client: Any, name: str, arguments: Arguments, *, may_time_out: bool) -> list[str]:
    """Call a method. Describe what is wrong with its outcome, if anything."""
    try:
        api.call(client, name, **arguments)
    except (Exception, NeverEnded, asyncio.CancelledError) as error:  # noqa: BLE001  # the result of the test
        is_clear = isinstance(error, _CLEAR_ERRORS) and str(error)
        if not is_clear or (isinstance(error, CallTimedOut) and not may_time_out):
            return [f"{name}: {error!r:.200} for {arguments!r:.300}"]
    return []


@pytest.mark.parametrize(_CASE, _STATE_CASES, indirect=["api", "bootstrap"])
def test_every_method_can_be_called_twice_in_every_state(
    api: Api, clients: Clients, kind: str, state: str
) -> None:
    may_time_out = kind == "Admin" and not state.startswith("closed")
    faults = []
    with ExitStack() as stack:
        client = stack.enter_context(clients.in_state(kind, state))
        producer = kind == "Consumer" and stack.enter_context(
            clients.in_state("Producer", "transaction READY")
        )
        for name in public_names(type(client)):
            if state.startswith("transaction") and not state.endswith(f" {client.transaction_state.name}"):
                stack.close()  # the last call has changed the state
                client = stack.enter_context(clients.in_state(kind, state))
            arguments = clients.arguments(client, name, producer)
            for _ in range(2):
                clients.prepare_call(name)
                faults += _faults(api, client, name, arguments, may_time_out=may_time_out)
    assert not faults, "\n".join(faults)


@pytest.mark.parametrize(_CASE, _EXTREME_CASES, indirect=["api", "bootstrap"])
def test_every_method_accepts_or_cleanly_rejects_extreme_arguments(
    api: Api, clients: Clients, kind: str, state: str
) -> None:
    faults = []
    settings = {"default_api_timeout_ms": IMPATIENT_MS} if kind == "Consumer" else {}
    with (
        clients.in_state(kind, state, **settings) as client,
        clients.in_state("Producer", "transaction READY") as producer,
    ):
        if kind.endswith("Consumer"):
            api.call(client, "stop")  # `process` then ends even if it has no record
        for name in public_names(type(client)):
            usual = clients.arguments(client, name, producer)
            for parameter, value in usual.items():
                for extreme in () if parameter == "record" else extremes(value):
                    clients.prepare_call(name)
                    faults += _faults(api, client, name, usual | {parameter: extreme}, may_time_out=True)
    assert not faults, "\n".join(faults)


@pytest.mark.parametrize("api", _APIS, indirect=True)
@pytest.mark.parametrize(
    ("kind", "name", "arguments", "message"),
    [
        *(
            (kind, name, {parameter: value}, f"{parameter} must be at least {least}")
            for kind in ("Consumer", "ShareConsumer")
            for name, parameter, value, least in [
                ("poll", "max_records", 0, 1),
                ("poll", "timeout_ms", -1, 0),
                ("process", "concurrency", 0, 1),
                ("process", "retry_delays_ms", [-1], 0),
            ]
        ),
        ("Consumer", "process", {"batch_size": 0}, "batch_size must be at least 1"),
        ("Consumer", "seek", {"partition": _PARTITION, "offset": -1}, "offset must be at least 0"),
        ("Consumer", "seek", {"partition": _PARTITION, "offset": 2**63}, "offset is too large"),
        ("Consumer", "seek_to_time", {"partition": _PARTITION, "timestamp_ms": -1}, "timestamp_ms must be"),
        ("Consumer", "commit", {"offsets": {_PARTITION: -1}}, "offset must be at least 0"),
        ("Admin", "alter_group_offsets", {"group": "g", "offsets": {_PARTITION: -1}}, "offset must be"),
        ("Admin", "list_groups", {"timeout_ms": -1}, "timeout_ms must be at least 0"),
        ("Admin", "set_password", {"user": "u", "password": "p", "iterations": 2**30}, "iterations is too"),
    ],
)
def test_an_out_of_range_number_is_rejected_with_the_parameter_name(
    api: Api, kind: str, name: str, arguments: Arguments, message: str
) -> None:
    create = getattr(api.module, kind)
    client = create() if kind == "Admin" else create("pulse", group_id="ward")
    with pytest.raises(ValueError, match=message):
        api.call(client, name, **arguments | ({"handler": print} if name == "process" else {}))
