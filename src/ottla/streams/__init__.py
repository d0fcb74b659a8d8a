"""Kafka Streams for Python: applications that transform topics, with state, exactly once."""

from ottla.client.topic import Topic
from ottla.metrics.sensors import MetricName
from ottla.streams.app import App
from ottla.streams.context import Context, TableReader, ValuesContext
from ottla.streams.dsl import (
    CogroupedStream,
    GlobalTable,
    GroupedStream,
    GroupedTable,
    SessionCogroupedStream,
    SessionStream,
    Stream,
    Table,
    WindowedCogroupedStream,
    WindowedStream,
)
from ottla.streams.failures import BufferFull, Failure, LateRecord, log_and_continue
from ottla.streams.mock_context import MockContext, MockValuesContext
from ottla.streams.processor_stores import (
    DuplicateWindowStateStore,
    SessionStateStore,
    StateStore,
    VersionedStateStore,
    WindowStateStore,
)
from ottla.streams.processors.statistics import Summary
from ottla.streams.queries.errors import QueryFailed
from ottla.streams.queries.views import StoreView
from ottla.streams.restore_progress import RestoreProgress
from ottla.streams.state.versions import Version
from ottla.streams.state.window_keys import Windowed, windowed
from ottla.streams.timers import Timer
from ottla.streams.topology import TopologyError
from ottla.streams.topology_test_driver import Driver, TopologyTestDriver
from ottla.streams.windows import JoinWindows, SessionWindows, SlidingWindows, TimeWindows

__all__ = [
    "App",
    "BufferFull",
    "CogroupedStream",
    "Context",
    "Driver",
    "DuplicateWindowStateStore",
    "Failure",
    "GlobalTable",
    "GroupedStream",
    "GroupedTable",
    "JoinWindows",
    "LateRecord",
    "MetricName",
    "MockContext",
    "MockValuesContext",
    "QueryFailed",
    "RestoreProgress",
    "SessionCogroupedStream",
    "SessionStateStore",
    "SessionStream",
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
    "Topic",
    "TopologyError",
    "TopologyTestDriver",
    "ValuesContext",
    "Version",
    "VersionedStateStore",
    "WindowStateStore",
    "Windowed",
    "WindowedCogroupedStream",
    "WindowedStream",
    "log_and_continue",
    "windowed",
]
