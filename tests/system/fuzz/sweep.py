"""Send the extremes of every field of every API to three nodes."""

from collections.abc import Iterator

from ottla.server.requests import apis
from ottla.server.requests.api import served_apis
from tests.system.fuzz.extremes import extremes
from tests.system.fuzz.siege import Client, Siege


def sweep(siege: Siege, client: Client, *, only: str = "", every: int = 1) -> Iterator[str]:
    """Yield the harm of each request of the client, in the oldest and the newest version.

    `only` selects requests by a part of their names, such as `fetch:17:topics`. `every` selects each n-th.
    """
    number = 0
    for api in served_apis(apis, "broker").values():
        for version in sorted(set(api.entry.versions)):
            is_attacked = False
            for name, build in extremes(siege.resources, api.name, version, client.elements):
                title, number = f"{client.name}:{api.name}:{version}:{name}", number + 1
                if only in title and not number % every and (extreme := build()) is not None:
                    is_attacked = True
                    yield from (f"{title}\n  {harm}" for harm in siege.attack(client, extreme))
            if is_attacked and client.wait_ms_max is not None and (effect := siege.resources.side_effect()):
                yield f"{client.name}:{api.name}:{version}\n  {effect}"
                return
