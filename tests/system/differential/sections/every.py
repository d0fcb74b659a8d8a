"""A valid, a borderline and an invalid request for every supported API and version."""

from collections.abc import Callable
from types import ModuleType

from ottla.protocol.wire.index import REQUESTS
from ottla.server.requests import apis
from ottla.server.requests.api import served_apis
from tests.protocol.wire.carried import fitted
from tests.system.differential.every import (
    administration,
    brokers,
    credentials,
    groups,
    logins,
    peers,
    quorum,
    shares,
    transactions,
)
from tests.system.differential.every.resources import Examples, Resources
from tests.system.differential.recorder import Recorder

BROKER_REQUESTS = (administration, credentials, logins, quorum, brokers, groups, shares, transactions)
CONTROLLER_REQUESTS = (administration, credentials, logins, quorum, peers)


_SERVED = ("api_keys", "supported_features", "finalized_features", "finalized_features_epoch")
"""Fields about supported APIs and features. docs/compatibility.md lists these differences."""
_RANDOM = (
    "log_dir",
    "total_bytes",
    "usable_bytes",
    "producer_id",
    "member_id",
    "leader",
    "replica_directory_id",
)
_QUORUM_OFFSETS = ("high_watermark", "log_end_offset")
VARYING_ON_BROKERS = (*_SERVED, *_RANDOM, *_QUORUM_OFFSETS)
VARYING_ON_CONTROLLERS = ("broker_epoch", "leader_epoch", "producer_id_start", "records")


def every_api(recorder: Recorder) -> None:
    resources = Resources(recorder)
    recorder.mask(*VARYING_ON_BROKERS)
    _record(recorder, "broker", resources, BROKER_REQUESTS)
    recorder.mask(*VARYING_ON_CONTROLLERS)
    _record(resources.controller, "controller", resources, CONTROLLER_REQUESTS)
    resources.controller.close()


def _record(recorder: Recorder, listener: str, resources: Resources, files: tuple[ModuleType, ...]) -> None:
    asked, resources.listener = requests_by_api(files), listener
    for api in served_apis(apis, listener).values():
        lowest, highest = api.entry.versions
        for resources.version in range(lowest, highest + 1):
            for kind, request in asked[api.name](resources)._asdict().items():
                label = f"{listener}: {api.name} v{resources.version} {kind}"
                recorder.record(
                    label, api.name, resources.version, fitted(api.name, resources.version, request)
                )


def requests_by_api(files: tuple[ModuleType, ...]) -> dict[str, Callable[[Resources], Examples]]:
    """Return the functions of these modules that are named after an API."""
    return {name: found for each in files for name, found in vars(each).items() if name in REQUESTS}
