"""Splits a fetch response into appends that are small enough not to block the event loop.

A 10 MiB response can contain ten batches or 150,000, and the cost of appending the response depends on the
number of batches.
"""

from collections.abc import Iterator
from struct import Struct
from typing import Final, NamedTuple

from ottla.protocol.records.batch import LOG_OVERHEAD, batch_size
from ottla.protocol.records.buffer import Buffer
from ottla.server.core.log.step_sizes import DEFAULT_STEP_SIZES, StepSizes

_BASE_OFFSET: Final = Struct(">q")


class Part(NamedTuple):
    """A run of complete batches to write in one append."""

    records: memoryview
    last_batch_offset: int
    must_pause_first: bool


class AppendSteps:
    """Splits one response into steps, counting batches across all of its partitions."""

    def __init__(self, step_sizes: StepSizes = DEFAULT_STEP_SIZES) -> None:
        self._batches_per_step = step_sizes.appended_batches
        self._batches = 0
        """The number of batches since the last pause."""

    def split(self, records: Buffer, bytes_max: int) -> Iterator[Part]:
        """Yield one partition's complete batches, in parts that fit into a step. Raises CorruptBatch.

        A part is never larger than `bytes_max`, unless it is a single batch.
        """
        remaining = memoryview(records)
        while len(remaining) >= LOG_OVERHEAD:
            must_pause = self._batches >= self._batches_per_step
            if must_pause:
                self._batches = 0

            size = 0
            last_position = 0
            while self._batches < self._batches_per_step and size + LOG_OVERHEAD <= len(remaining):
                end = size + batch_size(remaining, size)
                if end > len(remaining) or (size and end > bytes_max):
                    break
                last_position = size
                size = end
                self._batches += 1
            if not size:
                return

            (last_batch_offset,) = _BASE_OFFSET.unpack_from(remaining, last_position)
            yield Part(remaining[:size], last_batch_offset, must_pause)
            remaining = remaining[size:]
