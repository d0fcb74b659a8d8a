"""Work that must bring a task's stores up to date before the task processes anything."""

from collections.abc import Callable, Iterator


class Backfills:
    """A task's unfinished backfills, which can span many transactions."""

    def __init__(self) -> None:
        self._unfinished: list[Iterator[None]] = []
        self.is_under_way = False
        """Whether `run` has been interrupted and hasn't finished since."""

    def __bool__(self) -> bool:
        return bool(self._unfinished)

    def add(self, steps: Iterator[None]) -> None:
        self._unfinished.append(steps)

    def run(self, must_pause: Callable[[], bool]) -> None:
        """Continue until all backfills have finished, or until `must_pause` is true after a step."""
        while self._unfinished and not any(must_pause() for _ in self._unfinished[0]):
            del self._unfinished[0]
        self.is_under_way = bool(self._unfinished)
