"""Requests from clients with limited permissions."""

import json
from collections.abc import Callable
from types import ModuleType
from typing import Any, Self

from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages.metadata_request import MetadataRequest, MetadataRequestTopic
from ottla.server.requests import apis
from ottla.server.requests.api import served_apis
from tests.protocol.wire.carried import fitted
from tests.system.differential.batches import batch
from tests.system.differential.every.resources import Resources, commit
from tests.system.differential.permissions import topic_ids
from tests.system.differential.permissions.clients import CLIENTS, SECRET
from tests.system.differential.permissions.mixed import OPEN, cases
from tests.system.differential.recorder import Recorder
from tests.system.differential.sections.every import (
    BROKER_REQUESTS,
    CONTROLLER_REQUESTS,
    VARYING_ON_BROKERS,
    VARYING_ON_CONTROLLERS,
    requests_by_api,
)
from tests.system.differential.sections.requests import append

_EVERYBODY = ("administrator", "stranger", "viewer", "tenant", "neighbour", "team")
_DIFFERENT_IN_SHARE_GROUPS = ("group_epoch", "member_epoch", "assignment")
"""See `differences.py`."""
CallsFor = Callable[[str], list[str]]
"""Return the authorizer calls for the client at an address since the last call of this function."""


def record_responses(recorder: Recorder, calls_for: CallsFor) -> dict[str, Any]:
    """Send all requests. Returns responses and authorizer calls by label."""
    resources = Resources(recorder)
    recorder.mask(*VARYING_ON_BROKERS, *VARYING_ON_CONTROLLERS, *_DIFFERENT_IN_SHARE_GROUPS)
    for name in (OPEN, SECRET):
        recorder.create(name)
        append(recorder, name, batch("a", "b"))
        for group in (OPEN, SECRET):
            resources.send_until_accepted("offset_commit", 8, commit(group, name))
    with Clients(recorder, calls_for) as clients:
        for case in cases(recorder.topic_ids, "broker"):
            label = f"{case.api} v{case.version} {case.what}"
            clients.record(label, case.client, case.api, case.version, case.request)
        clients.create_by_metadata_request("tenant", "created")
        _ask_every_api(clients, resources, "broker", BROKER_REQUESTS)
        for case in topic_ids.cases():
            label = f"{case.api} v{case.version} {case.what}"
            clients.record(label, case.client, case.api, case.version, case.request)
    with Clients(resources.controller, calls_for) as clients:
        served = {api.name for api in served_apis(apis, "controller").values()}
        for case in cases(recorder.topic_ids, "controller"):
            if case.api in served and case.api != "fetch":
                label = f"controller: {case.api} v{case.version} {case.what}"
                clients.record(label, case.client, case.api, case.version, case.request)
        _ask_every_api(clients, resources, "controller", CONTROLLER_REQUESTS)
    resources.controller.close()
    recorder.close()
    responses: dict[str, Any] = json.loads(json.dumps(recorder.responses))
    return responses


class Clients:
    """Connections of all clients to one listener."""

    def __init__(self, recorder: Recorder, calls_for: CallsFor) -> None:
        self._recorder, self._calls_for = recorder, calls_for
        self._lines = {client: recorder.from_address(address) for client, address in CLIENTS.items()}

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        for line in self._lines.values():
            line.close()

    def record(self, label: str, client: str, api: str, version: int, request: Message) -> None:
        """Record the response and the authorizer calls. For the administrator, record only the calls."""
        response = self._lines[client].send(api, version, request)
        asked = {"questions": self._calls_for(CLIENTS[client])}
        noted = asked if client == "administrator" else asked | {"answer": response}
        self._recorder.add(f"{label} of the {client}", noted)

    def create_by_metadata_request(self, client: str, topic: str) -> None:
        """Record the authorizer calls of broker and controller while a topic is created automatically."""
        request = MetadataRequest(topics=[MetadataRequestTopic(name=topic)])
        self._lines[client].send("metadata", 12, request)
        self._recorder.wait_for_topic(topic)
        questions = self._calls_for(CLIENTS[client])
        self._recorder.add(f"auto-creation for the {client}", {"questions": questions})


def _ask_every_api(
    clients: Clients, resources: Resources, listener: str, files: tuple[ModuleType, ...]
) -> None:
    """Send a good request for every API. The stranger uses every version, other clients only the highest."""
    requests = requests_by_api(files)
    for api in served_apis(apis, listener).values():
        lowest, highest = api.entry.versions
        for resources.version in range(lowest, highest + 1):
            for client in _EVERYBODY if resources.version == highest else ["stranger"]:
                resources.listener = f"{listener}.{client}"
                label = f"{listener}: {api.name} v{resources.version}"
                request = fitted(api.name, resources.version, requests[api.name](resources).good)
                clients.record(label, client, api.name, resources.version, request)
