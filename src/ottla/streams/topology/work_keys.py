"""Finds the key that a piece of work belongs to."""

from ottla.streams.state.window_definitions import SessionWindows
from ottla.streams.state.window_keys import SessionSerde, WindowSerde, without_window
from ottla.streams.topology.graph import Topology
from ottla.streams.topology.work import HeldResult, StepWork, Work


def key_of(work: Work, topology: Topology) -> tuple[str, bytes | None]:
    """Return the topic or step of some work, and its key. All windows of a key give the same result."""
    if not isinstance(work, StepWork):
        return work.topic, work.key
    if not isinstance(work, HeldResult) or not work.key:
        return work.step, None
    store = topology.stores[work.step]
    if store.windows:
        return work.step, without_window(work.key, is_session=store.windows == SessionWindows.__name__)
    if isinstance(store.key_serde, WindowSerde | SessionSerde):  # as in `suppress`
        return work.step, without_window(work.key, is_session=isinstance(store.key_serde, SessionSerde))
    return work.step, work.key
