"""Open transactions, and the partitions that they block."""

from typing import Final

from ottla.client.core.admin.transactions import fence_producer
from ottla.console.rendering.listing import listing
from ottla.console.visit import Page, Visit
from ottla.overview.text import Text
from ottla.overview.transactions import fetch_transactions, findings
from ottla.web.messages import Response


async def list_transactions(visit: Visit) -> Response:
    state = await fetch_transactions(visit.cluster)
    rows = listing(visit.query, state.transactions, str)
    return visit.render("transactions.html", listing=rows, findings=findings(state))


async def abort_transaction(visit: Visit) -> Response:
    name = visit.form["id"]
    await visit.audit("transaction.abort", transactional_id=name)
    await visit.cluster.call(fence_producer(name))
    return visit.redirect(visit.url("transactions"), Text("The transaction of {name} is aborted.", name=name))


PAGES: Final = [
    Page("GET", "/transactions", list_transactions),
    Page("POST", "/transactions/abort", abort_transaction),
]
