"""Tests for findings about open transactions."""

from ottla.overview.transactions import HeldPartition, OpenTransaction, TransactionsState, findings
from tests.overview.states import ORDERS


def state(transactional_id: str | None) -> TransactionsState:
    held = HeldPartition(ORDERS, start_offset=7, records=3)
    transaction = OpenTransaction(
        transactional_id, producer_id=1, state="Ongoing", duration_ms=5, timeout_ms=None, partitions=(held,)
    )
    return TransactionsState([transaction], "a:9092")


def test_a_transaction_with_a_coordinator_is_not_reported() -> None:
    assert findings(state("payments")) == []


def test_a_hanging_transaction_is_reported_with_the_command_to_abort_it() -> None:
    [finding] = findings(state(None))
    assert finding.suggestion is not None
    assert " ".join(finding.suggestion.command) == (
        "transactions --bootstrap-server a:9092 abort --topic orders --partition 0 --start-offset 7"
    )
