"""The page that lists open transactions and the partitions that they are blocking."""

from http import HTTPStatus
from typing import Final

from ottla.client.core.admin.transactions import describe_transaction, fence_producer
from ottla.console.rendering.listing import listing
from ottla.console.request import ConsoleRequest, Page
from ottla.overview.text import Text
from ottla.overview.transactions import fetch_transactions, findings
from ottla.web.errors import HttpError
from ottla.web.messages import Response


async def list_transactions(request: ConsoleRequest) -> Response:
    state = await fetch_transactions(request.cluster)
    rows = listing(request.query, state.transactions, str)
    return request.render(
        "transactions.html", listing=rows, findings=findings(state), is_complete=state.is_complete
    )


async def abort_transaction(request: ConsoleRequest) -> Response:
    """Abort a transaction, using its start time to make sure that it is the one the user saw."""
    name = request.form["id"]
    started_at_ms = request.int_parameter("started")
    await request.audit("transaction.abort", transactional_id=name)

    current = await request.cluster.call(describe_transaction(name))
    if (current.state, current.started_at_ms) != ("Ongoing", started_at_ms):
        text = Text("That transaction has ended or is ending. Nothing was changed.")
        raise HttpError(HTTPStatus.CONFLICT, text)

    await request.cluster.call(fence_producer(name))
    return request.redirect(
        request.url("transactions"), Text("Aborted the transaction for {name}.", name=name)
    )


PAGES: Final = [
    Page("GET", "/transactions", list_transactions),
    Page("POST", "/transactions/abort", abort_transaction),
]
