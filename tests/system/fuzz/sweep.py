"""Send extreme values for every field of every API to three nodes."""

from collections.abc import Callable, Iterator
from itertools import count

from ottla.server.requests import apis
from ottla.server.requests.api import served_apis
from tests.system.fuzz.extremes import Extreme, extremes
from tests.system.fuzz.hostile_clients import Client
from tests.system.fuzz.siege import Siege

_Attack = tuple[str, Callable[[], Extreme | None]]
"""The name of a request, and a function that builds it."""


def sweep(
    siege: Siege,
    client: Client,
    *,
    seed: int = 0,
    only: str = "",
    every: int = 1,
    on_request: Callable[[], None] = lambda: None,
) -> Iterator[str]:
    """Yield the harm of each request of the client, in the oldest and the newest version.

    `only` selects requests by a part of their names, such as `fetch:17:topics`. `every` selects each n-th.
    `on_request` is called for each selected request. The sweep ends early if the cluster no longer works.
    """
    numbers = count(seed + 1)
    for api, attacks in _attacks_by_api(siege, client, seed):
        is_attacked = False
        for title, build in attacks:
            if only in title and not next(numbers) % every:
                on_request()
                if (extreme := build()) is not None:
                    is_attacked = True
                    yield from (f"{title}\n  {harm}" for harm in siege.attack(client, extreme))
                if siege.has_halted_node:
                    return
        if is_attacked and (effect := siege.resources.side_effect()):
            yield f"{client.name}:{api}\n  {effect}"
            return


def count_requests(siege: Siege, client: Client, *, seed: int, only: str) -> int:
    """Return the number of requests whose names contain `only`."""
    return sum(only in title for _, attacks in _attacks_by_api(siege, client, seed) for title, _ in attacks)


def _attacks_by_api(siege: Siege, client: Client, seed: int) -> Iterator[tuple[str, Iterator[_Attack]]]:
    for api in served_apis(apis, "controller" if client.is_at_controller else "broker").values():
        attacks = (
            (f"{client.name}:{api.name}:{version}:{name}", build)
            for version in sorted(set(api.entry.versions))
            for name, build in extremes(siege.resources, api.name, version, client.elements, seed)
        )
        yield api.name, attacks
