"""Manages log levels for a worker and its tasks (KIP-495, KIP-976)."""

import logging
from typing import Final, NamedTuple

from ottla.client.runtime.error_details import DETAILS_LOGGER
from ottla.client.runtime.ports import wall_ms
from ottla.connect.hosts.host import Host

ROOT: Final = "root"
LEVELS: Final = {
    "ALL": 1,
    "TRACE": 5,
    "DEBUG": 10,
    "INFO": 20,
    "WARN": 30,
    "ERROR": 40,
    "FATAL": 50,
    "OFF": 60,
}


class Level(NamedTuple):
    """A logger's level, under its Log4j name."""

    level: str
    last_modified: int | None
    """When an operator last changed the level, in epoch milliseconds, or None if it has never changed."""


class Loggers:
    """Tracks the loggers whose levels were set explicitly. All others inherit their parent's level."""

    def __init__(self, host: Host) -> None:
        self._host = host
        self._modified_ms: dict[str, int | None] = {ROOT: None, "ottla.client": None, "ottla.connect": None}

    def all(self) -> dict[str, Level]:
        return {name: Level(_level_of(name), self._modified_ms[name]) for name in sorted(self._modified_ms)}

    def set(self, namespace: str, level: str) -> list[str]:
        """Set the level (one of `LEVELS`) of a logger and its descendants, and return their names."""
        self._modified_ms.setdefault(namespace, None)
        names = [name for name in self._modified_ms if namespace == ROOT or name.startswith(namespace)]
        if namespace != DETAILS_LOGGER and DETAILS_LOGGER in names:
            names.remove(DETAILS_LOGGER)  # it can log records, so it changes only when it is named

        changed = [name for name in names if _level_of(name) != level]
        self._modified_ms.update(dict.fromkeys(changed, wall_ms()))
        for name in names:
            logging.getLogger(name).setLevel(LEVELS[level])
            self._host.set_log_level(name, LEVELS[level])
        return sorted(names)


def _level_of(name: str) -> str:
    number = logging.getLogger(name).getEffectiveLevel()
    return next((level for level, threshold in LEVELS.items() if threshold >= number), "OFF")
