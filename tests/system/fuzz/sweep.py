"""Send the extremes of every field of every API to three nodes."""

from collections.abc import Iterator
from itertools import count

from ottla.server.requests import apis
from ottla.server.requests.api import served_apis
from tests.system.fuzz.extremes import extremes
from tests.system.fuzz.hostile_clients import Client
from tests.system.fuzz.siege import Siege


def sweep(siege: Siege, client: Client, *, seed: int = 0, only: str = "", every: int = 1) -> Iterator[str]:
    """Yield the harm of each request of the client, in the oldest and the newest version.

    `only` selects requests by a part of their names, such as `fetch:17:topics`. `every` selects each n-th.
    The sweep ends early if the cluster no longer works.
    """
    numbers = count(seed + 1)
    for api in served_apis(apis, "controller" if client.is_at_controller else "broker").values():
        is_attacked = False
        for version in sorted(set(api.entry.versions)):
            for name, build in extremes(siege.resources, api.name, version, client.elements, seed):
                title = f"{client.name}:{api.name}:{version}:{name}"
                if only in title and not next(numbers) % every and (extreme := build()) is not None:
                    is_attacked = True
                    yield from (f"{title}\n  {harm}" for harm in siege.attack(client, extreme))
                    if siege.has_halted_node:
                        return
        if is_attacked and (effect := siege.resources.side_effect()):
            yield f"{client.name}:{api.name}\n  {effect}"
            return
