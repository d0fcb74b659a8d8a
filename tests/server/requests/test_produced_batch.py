"""Tests for the records that a produce request may contain for a partition."""

import pytest

from ottla.protocol.errors import ErrorCode
from ottla.server.requests.data.produced_batch import BatchRefused, extract_single_batch
from tests.system.differential.batches import batch, patched

GOOD = batch("a")


@pytest.mark.parametrize("records", [patched(GOOD, magic=-1), GOOD + bytes(20)], ids=["first", "second"])
def test_invalid_bytes_anywhere_among_the_batches_are_reported_as_corrupt(records: bytes) -> None:
    with pytest.raises(BatchRefused) as refused:
        extract_single_batch(bytearray(records), 9)
    assert refused.value.error is ErrorCode.CORRUPT_MESSAGE
