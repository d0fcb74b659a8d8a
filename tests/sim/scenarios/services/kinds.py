"""The kinds of reader and the guarantees that each one makes."""

from collections.abc import Callable
from typing import Final, NamedTuple

from tests.sim.scenarios.services import readers, sinks
from tests.sim.scenarios.services.dependency import Defect
from tests.sim.scenarios.services.readers import Reader
from tests.sim.scenarios.services.records import key_of, partition_of


class Kind(NamedTuple):
    """One way to read."""

    name: str
    reader: type[Reader]
    lane_of: Callable[[int], object]
    """A record that waits may hold up the later records of its lane, and no others."""
    keeps_order: bool = True
    """Whether the results of a lane are in order."""
    is_concurrent: bool = False
    """Whether other lanes go on while a call hangs."""
    has_retries: bool = True
    """Whether the default settings retry an ordinary failure."""
    has_output: bool = False
    """Whether the results are records of a topic. If not, a successful call is the result."""
    works_in_batches: bool = False
    """Whether a failure may repeat the successful calls for other records."""
    is_exactly_once: bool = False
    outlasts_hung_calls: bool = True
    """Whether the reader goes on after a call that it can't cancel. A worker kills such a task instead."""
    buffer_s: int = 0
    """How long after the start of an attempt its call can begin."""

    @property
    def defects(self) -> list[Defect]:
        """The defects that this kind of reader must overcome."""
        applies = {
            Defect.RESULT_REFUSED: self.has_output,
            Defect.IGNORES_CANCELLATION: self.outlasts_hung_calls,
            Defect.CRASHES: False,  # see `RequestsRun`
        }
        return [defect for defect in Defect if applies.get(defect, True)]


_STREAMS: Final = Kind("Streams", readers.Streams, partition_of, has_output=True, works_in_batches=True)
_SINK: Final = Kind(
    "a sink", sinks.SinkTask, key_of, has_retries=False, works_in_batches=True, outlasts_hung_calls=False
)
_ORDERED_SINK: Final = _SINK._replace(
    name="a sink with the order of partitions", reader=sinks.OrderedSinkTask, lane_of=partition_of
)
_BUFFERING_SINK: Final = _ORDERED_SINK._replace(
    name="a sink with a buffer", reader=sinks.BufferingSinkTask, buffer_s=sinks.FLUSH_INTERVAL_S
)
KINDS: Final = (
    Kind("a consumer", readers.Processing, key_of),
    Kind("a concurrent consumer", readers.Concurrent, key_of, is_concurrent=True),
    Kind("a forwarding consumer", readers.Forwarding, key_of, has_output=True),
    Kind("a share consumer", readers.Sharing, key_of, keeps_order=False, is_concurrent=True),
    Kind("a consumer with stored offsets", readers.Storing, partition_of, is_exactly_once=True),
    Kind(
        "a consumer with transactions",
        readers.Transacting,
        partition_of,
        has_output=True,
        works_in_batches=True,
        is_exactly_once=True,
    ),
    _STREAMS._replace(is_exactly_once=True),
    _STREAMS._replace(name="Streams at least once", reader=readers.StreamsAtLeastOnce),
    _SINK,
    _ORDERED_SINK,
    _BUFFERING_SINK,
    _BUFFERING_SINK._replace(
        name="a sink with stored offsets", reader=sinks.StoringSinkTask, is_exactly_once=True
    ),
    _ORDERED_SINK._replace(name="an HL7 sink", reader=sinks.FeedTask, works_in_batches=False),
)
"""The seed, modulo their number, selects one."""


def kind_of(seed: int) -> Kind:
    """Return the kind of a simulation. In each third round of KINDS, `Consumer.process` takes batches."""
    round_, index = divmod(seed, len(KINDS))
    kind = KINDS[index]
    if round_ % 3 == 1 and (reader := readers.IN_BATCHES.get(kind.reader)):
        name = f"{kind.name}, in batches"  # a batch that hangs can hold all keys
        return kind._replace(name=name, reader=reader, works_in_batches=True, is_concurrent=False)
    return kind
