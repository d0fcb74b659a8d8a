"""Kafka Streams for Python: stateful, exactly-once stream processing.

Create an `App`, read topics as a `Stream` or a `Table`, and chain steps to transform them. Use
`TopologyTestDriver` to test the result without a broker.

To follow the implementation, start with `app.py`. The `dsl` package builds a `topology` whose steps are
implemented in `processors` and keep their data in `state`. The `runtime` package runs the topology as tasks,
and `group` assigns those tasks to processes.
"""

from ottla.client.topic import Topic
from ottla.extras import needs_extra

with needs_extra("streams"):
    from ottla.streams.app import App
    from ottla.streams.dsl import GlobalTable, Stream, Table
    from ottla.streams.group.restore_progress import RestoreProgress
    from ottla.streams.processor_api.context import Context, TableReader, ValuesContext
    from ottla.streams.processor_api.stores import (
        DuplicateWindowStateStore,
        SessionStateStore,
        StateStore,
        VersionedStateStore,
        WindowStateStore,
    )
    from ottla.streams.processors.statistics import Summary
    from ottla.streams.queries.errors import QueryFailed
    from ottla.streams.queries.views import StoreView
    from ottla.streams.state.stores.versions import Version
    from ottla.streams.state.window_definitions import (
        JoinWindows,
        SessionWindows,
        SlidingWindows,
        TimeWindows,
    )
    from ottla.streams.state.window_keys import Windowed, windowed
    from ottla.streams.testing.mock_context import MockContext, MockValuesContext
    from ottla.streams.testing.topology_test_driver import Driver, TopologyTestDriver
    from ottla.streams.topology.failures import BufferFull, Failure, LateRecord, log_and_continue
    from ottla.streams.topology.graph import TopologyError
    from ottla.streams.topology.timers import Timer
    from ottla.streams.topology.work import HeldResult, TimerCall

__all__ = [
    "App",
    "BufferFull",
    "Context",
    "Driver",
    "DuplicateWindowStateStore",
    "Failure",
    "GlobalTable",
    "HeldResult",
    "JoinWindows",
    "LateRecord",
    "MockContext",
    "MockValuesContext",
    "QueryFailed",
    "RestoreProgress",
    "SessionStateStore",
    "SessionWindows",
    "SlidingWindows",
    "StateStore",
    "StoreView",
    "Stream",
    "Summary",
    "Table",
    "TableReader",
    "TimeWindows",
    "Timer",
    "TimerCall",
    "Topic",
    "TopologyError",
    "TopologyTestDriver",
    "ValuesContext",
    "Version",
    "VersionedStateStore",
    "WindowStateStore",
    "Windowed",
    "log_and_continue",
    "windowed",
]
