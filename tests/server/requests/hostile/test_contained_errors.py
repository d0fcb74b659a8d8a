"""Tests that an error in one request affects only that request or its connection."""

import asyncio
from collections.abc import Callable
from contextlib import suppress
from typing import Any

import pytest

from ottla.net.channel import Channel, Disconnected
from ottla.protocol.authorization import Operation
from ottla.protocol.config_resource import ConfigResourceType
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages.config_record import ConfigRecord
from ottla.protocol.wire.messages.create_topics_request import CreatableTopic, CreateTopicsRequest
from ottla.protocol.wire.messages.incremental_alter_configs_request import (
    AlterableConfig,
    AlterConfigsResource,
    IncrementalAlterConfigsRequest,
)
from ottla.protocol.wire.messages.metadata_request import MetadataRequest
from ottla.protocol.wire.primitives import Reader, TooManyElements
from ottla.server.core.controller.context import ControllerContext
from ottla.server.core.metadata.record import MetadataRecord
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.requests.api import Api
from ottla.server.requests.context import RequestContext
from ottla.server.requests.pipeline import RequestPipeline
from ottla.server.requests.request_limits import LimitedReader
from ottla.server.requests.steps import Steps
from ottla.sim.cluster.members import CONTROLLER_PORT, Members
from ottla.sim.machine import SimMachine
from tests.protocol.wire.inventing_reader import invented
from tests.server.requests.hostile.secured_cluster import (
    allow_eve,
    apis_of,
    connect,
    pipeline_of,
    run_secured,
)

pytestmark = pytest.mark.integration

LONGEST = "a" * 32_767
_VICTIM = "victim"


def _creation(name: str) -> CreateTopicsRequest:
    topic = CreatableTopic(name=name, num_partitions=1, replication_factor=1)
    return CreateTopicsRequest(topics=[topic], timeout_ms=10_000)


def test_an_error_message_that_echoes_a_maximum_length_key_is_truncated() -> None:
    resources = [
        AlterConfigsResource(resource_type=ConfigResourceType.TOPIC, resource_name=name, configs=configs)
        for name, configs in (("a", [AlterableConfig(name=LONGEST, value=None)]), ("b", []))
    ]

    async def story(members: Members) -> None:
        eve = await connect(members, "eve")
        refused, _ = (await eve.request(IncrementalAlterConfigsRequest(resources=resources))).responses
        assert refused.error_code == ErrorCode.INVALID_REQUEST
        assert refused.error_message.endswith("aaa...")

    run_secured(story)


def test_a_maximum_length_topic_name_is_rejected_in_a_three_controller_quorum() -> None:
    async def story(members: Members) -> None:
        await allow_eve(members, Operation.CREATE, "a")
        eve = await connect(members, "eve")
        (topic,) = (await eve.request(_creation(LONGEST))).topics
        assert topic.error_code == ErrorCode.INVALID_TOPIC_EXCEPTION

    run_secured(story, controllers=3)


def test_a_request_that_crashed_one_controller_does_not_reach_the_next() -> None:
    def make_fatal(machine: SimMachine) -> None:
        def stop(request: Message, context: RequestContext) -> Deferred[Message]:
            asyncio.get_running_loop().call_soon(machine.kill)
            return Deferred()

        apis_of(machine)[CreateTopicsRequest.KEY].handle = stop

    async def story(members: Members) -> None:
        admin = await connect(members, "admin")
        for machine in members.controllers:
            await Channel(machine.host, CONTROLLER_PORT, "client").open()
            make_fatal(machine)
        (topic,) = (await admin.request(_creation("a"), timeout_s=60)).topics
        assert topic.error_code == ErrorCode.REQUEST_TIMED_OUT
        assert sum(machine.was_killed for machine in members.controllers) == 1

    run_secured(story, controllers=3)


def test_an_exception_in_a_large_forwarded_request_does_not_block_later_ones() -> None:
    async def story(members: Members) -> None:
        victim, bystander = await connect(members, "admin", _VICTIM), await connect(members, "admin")
        (controller,) = members.controllers
        _in_handler(_fail)(apis_of(controller)[CreateTopicsRequest.KEY], controller)
        large = _creation("a")
        large.topics += [CreatableTopic(name=f"a{number}") for number in range(1_100)]
        assert (await victim.request(large)).topics[0].error_code == ErrorCode.UNKNOWN_SERVER_ERROR
        assert not (await bystander.request(_creation("b"), timeout_s=60)).topics[0].error_code

    run_secured(story)


class _WriteConfig:
    def __init__(self, value: str) -> None:
        self._value = value

    def decide(self, context: ControllerContext) -> ErrorCode:
        record = ConfigRecord(resource_type=ConfigResourceType.GROUP, name="a", value=self._value)
        context.write(MetadataRecord(record, 0))
        return ErrorCode.NONE

    def refused(self, error: ApiError) -> ErrorCode:
        return error.code


def test_a_record_that_cannot_be_encoded_fails_only_its_own_command() -> None:
    async def story(members: Members) -> None:
        services = members.controllers[0].running.services
        assert services is not None
        assert services.controller is not None
        results = [services.controller.submit(_WriteConfig(value)) for value in ("a", LONGEST + "a", "b")]
        await asyncio.sleep(1)
        errors = [result.available for result in results]
        assert errors == [ErrorCode.NONE, ErrorCode.UNKNOWN_SERVER_ERROR, ErrorCode.NONE]

    run_secured(story)


def _fail(*arguments: object) -> Any:
    raise KeyError("injected")


class _Unencodable(Message):
    def write(self, out: bytearray, version: int) -> None:
        _fail()


def _in_decoding(outcome: Callable[[Reader], Any]) -> Callable[[Api, SimMachine], None]:
    def inject(api: Api, machine: SimMachine) -> None:
        read = api.request.read

        def read_unless_of_victim(source: Reader, version: int) -> Any:
            is_of_victim = _VICTIM.encode() in bytes(source.frame[: source.at])
            return outcome(source) if is_of_victim else read(source, version)

        api.request = type("Request", (), {"read": staticmethod(read_unless_of_victim)})

    return inject


def _fail_in_worker(source: Reader) -> None:
    if isinstance(source, LimitedReader):
        _fail()
    raise TooManyElements


def _in_handler(outcome: Callable[[SimMachine], Any]) -> Callable[[Api, SimMachine], None]:
    def inject(api: Api, machine: SimMachine) -> None:
        handle = api.handle
        api.handle = lambda request, context: (
            outcome(machine) if context.client_id == _VICTIM else handle(request, context)
        )

    return inject


def _later(machine: SimMachine) -> Deferred[Message]:
    """Return a response that can't be encoded, from a task that the node needs."""
    response = Deferred[Message]()

    async def settle() -> None:
        response.settle(_Unencodable())

    machine.running.tasks.start(settle())
    return response


def _after_many_steps(last_step: Callable[[], Message]) -> Steps[Message]:
    yield from [None] * 200
    return last_step()


def _in_accounting(api: Api, machine: SimMachine) -> None:
    _in_handler(lambda machine: api.response())(api, machine)
    handle = api.handle

    def account(api: Api, request: Message, response: Any, size: int, context: RequestContext) -> Any:
        if api.handle is handle and context.client_id == _VICTIM:
            _fail()
        return RequestPipeline.account(context.pipeline, api, request, response, size, context)

    pipeline_of(machine).account = account  # type: ignore[method-assign]


STAGES = {
    "decoding": _in_decoding(_fail),
    "decoding in a worker": _in_decoding(_fail_in_worker),
    "a later step": _in_handler(lambda machine: _after_many_steps(_fail)),
    "encoding in a worker": _in_handler(lambda machine: _after_many_steps(_Unencodable)),
    "accounting": _in_accounting,
    "handling": _in_handler(_fail),
    "encoding": _in_handler(lambda machine: _Unencodable()),
    "transforming": _in_handler(lambda machine: _later(machine).then(_fail)),
    "a second operation": _in_handler(lambda machine: _later(machine).and_then(_fail)),
    "encoding later": _in_handler(_later),
}


@pytest.mark.interpreted
@pytest.mark.parametrize("stage", STAGES)
@pytest.mark.parametrize("role", ["broker", "controller"])
def test_an_exception_at_any_stage_of_any_api_does_not_affect_other_connections(
    role: str, stage: str, caplog: pytest.LogCaptureFixture
) -> None:
    async def send(victim: Channel, api: Api, request_class: Any) -> None:
        version = api.entry.versions[1]
        with suppress(Disconnected):
            await victim.request(invented(request_class, version, 0), version=version)
        victim.close()

    async def story(members: Members) -> None:
        (broker,), (controller,) = members.brokers, members.controllers
        bystander = await connect(members, "admin")
        await bystander.request(_creation("before"))
        forwarding = set(controller.running.acceptor._connections)
        machine = broker if role == "broker" else controller
        for api in apis_of(machine).values():
            victims = [await connect(members, "admin", _VICTIM)]
            if role == "controller":
                victims.append(Channel(controller.host, CONTROLLER_PORT, _VICTIM))
                await victims[-1].open()
            request_class, handle = api.request, api.handle
            STAGES[stage](api, machine)
            for victim in victims if role == "broker" or api.forwarded_by else victims[1:]:
                await send(victim, api, request_class)
            api.request, api.handle = request_class, handle
        assert not (await bystander.request(_creation("after"))).topics[0].error_code
        assert (await bystander.request(MetadataRequest())).brokers
        assert forwarding <= set(controller.running.acceptor._connections)

    run_secured(story)
    assert "KeyError: 'injected'" in caplog.text
