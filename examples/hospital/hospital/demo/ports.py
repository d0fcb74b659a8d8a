"""Assigns each program a port, counting up from a base port."""

import socket
from typing import Final

NODES_MAX: Final = 6
_NAMES: Final = (
    *("board", "console", "admissions", "panel", "registry", "connect", "mqtt", "analyser", "results"),
    *(f"{listener}-{node}" for listener in ("clients", "brokers") for node in range(1, NODES_MAX + 1)),
    *(f"controller-{node}" for node in (1, 2, 3)),
)


class Ports(dict[str, int]):
    def __init__(self, first: int) -> None:
        super().__init__({name: first + index for index, name in enumerate(_NAMES)})

    def address(self, name: str) -> str:
        return f"localhost:{self[name]}"

    def url(self, name: str) -> str:
        return f"http://{self.address(name)}"

    def is_open(self, name: str) -> bool:
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", self[name])) == 0
