"""Runs handlers whose record processing may be too slow for the event loop (`protocol/records/work.py`)."""

from collections.abc import Callable
from typing import TypeVar

from ottla.protocol.records.work import WithJobs
from ottla.server.core.state_machine.deferred import Deferred, settled_deferred
from ottla.server.network.pause_reasons import PauseReason
from ottla.server.requests.context import RequestContext

Response = TypeVar("Response")


def respond_after_jobs(
    computation: WithJobs[Response | Deferred[Response]],
    context: RequestContext,
    keep_request: Callable[[], None] | None = None,
) -> Response | Deferred[Response]:
    """Run `computation`, with its jobs in worker threads, and return its result.

    The connection doesn't start any other requests in the meantime, so that no batch can overtake an earlier
    one. `keep_request` is called before the first job, because the receive buffer will be reused for later
    requests.
    """
    try:
        job = next(computation)
    except StopIteration as end:
        response: Response | Deferred[Response] = end.value
        return response

    if keep_request is not None:
        keep_request()
    connection = context.connection
    connection.pause(PauseReason.WORKER)
    result: Deferred[Response] = Deferred()

    def remaining() -> WithJobs[Response | Deferred[Response]]:
        yield job
        return (yield from computation)

    def finish(response: Response | Deferred[Response]) -> None:
        last = response if isinstance(response, Deferred) else settled_deferred(response)
        last.on_result(result.settle, result.fail)
        connection.resume(PauseReason.WORKER)

    finished = context.broker.workers.run_jobs(remaining(), lambda: connection.is_closed)
    finished.then(finish).on_result(lambda _: None, result.fail)
    return result
