"""Errors raised for operators' requests, with the same messages as Kafka's REST API."""


class NotFound(Exception):
    """There is no such connector or task."""


class AlreadyExists(Exception):
    """A connector with this name already exists."""


class BadRequest(Exception):
    """The request is invalid, or is not allowed in the connector's current state."""


class OtherWorker(Exception):
    """The request must go to the worker at `url`, which is either the leader or the task's owner."""

    def __init__(self, url: str) -> None:
        super().__init__(url)
        self.url = url


class Unavailable(Exception):
    """The request may succeed later, for example after a rebalance."""
