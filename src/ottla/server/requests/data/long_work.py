"""Runs a handler whose work on records may be too long for the event loop (`protocol/records/work.py`)."""

from collections.abc import Callable
from typing import TypeVar

from ottla.protocol.records.work import Steps
from ottla.server.core.state_machine.deferred import Deferred, settled
from ottla.server.requests.connection import PauseReason
from ottla.server.requests.context import RequestContext

Response = TypeVar("Response")


def run_steps(
    steps: Steps[Response | Deferred[Response]],
    context: RequestContext,
    keep_request: Callable[[], None] | None = None,
) -> Response | Deferred[Response]:
    """Return the result of `steps`, whose jobs run in worker threads.

    Meanwhile the connection starts no request, so that no batch overtakes an earlier one. `keep_request` is
    called before the first job, because the receive buffer is used again.
    """
    try:
        job = next(steps)
    except StopIteration as end:
        response: Response | Deferred[Response] = end.value
        return response
    if keep_request is not None:
        keep_request()
    connection = context.connection
    connection.pause(PauseReason.WORKER)
    result: Deferred[Response] = Deferred()

    def start(work: Callable[[], None]) -> None:
        context.broker.workers.run(work, connection.transport.is_closing).then(resume).read(
            lambda _: None, result.fail
        )

    def resume(_: None) -> None:
        try:
            start(next(steps).run)
        except StopIteration as end:
            last = end.value if isinstance(end.value, Deferred) else settled(end.value)
            last.read(result.settle, result.fail)
            connection.resume(PauseReason.WORKER)

    start(job.run)
    return result
