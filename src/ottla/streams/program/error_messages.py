"""Turns errors into short exit messages, sparing users a traceback through Ottla's own code."""

import signal
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from traceback import format_exception
from types import TracebackType

from ottla.client.topic import UndecodableRecord
from ottla.extras import MissingExtra
from ottla.protocol.errors import KafkaError
from ottla.streams.program.pool import WorkerFailed
from ottla.streams.queries.errors import QueryFailed
from ottla.streams.settings import UnusableSetting
from ottla.streams.state.backends.task_state import StateFailed
from ottla.streams.topology.failures import BufferFull, InvalidResult, is_django_async_error
from ottla.streams.topology.graph import TopologyError

_EXPECTED = (KafkaError, TopologyError, WorkerFailed, QueryFailed, UnusableSetting, BufferFull, StateFailed)
_HOW_TO_SKIP = "To skip such records, set dead_letter_topic and retry_delays_ms."
_INTERRUPTED = 128 + signal.SIGINT
"""Exit code after Ctrl-C."""


@contextmanager
def exit_on_expected_errors() -> Iterator[None]:
    """Exit with a message on an expected error, or on an error in the application's own code.

    Errors in application code are shown with a traceback that starts at the failing function. All other
    errors propagate.
    """
    try:
        yield
    except (UndecodableRecord, InvalidResult) as error:
        sys.exit(f"error: {error}. {_HOW_TO_SKIP}")
    except _EXPECTED as error:
        sys.exit(f"error: {error}")
    except ModuleNotFoundError as error:
        if not isinstance(error, MissingExtra):
            raise
        sys.exit(f"error: {error}")
    except KeyboardInterrupt:
        sys.exit(_INTERRUPTED)
    except Exception as error:
        frames = _application_frames(error.__traceback__)
        if frames is None:
            raise
        sys.exit(
            "".join(format_exception(error.with_traceback(frames)))
            + ("" if is_django_async_error(error) else _HOW_TO_SKIP)
        )


def _application_frames(frames: TracebackType | None) -> TracebackType | None:
    """Return the traceback without the Ottla and asyncio frames that called the application."""
    while frames is not None and _package(frames) in ("ottla", "asyncio"):
        frames = frames.tb_next
    return frames


def _package(frames: TracebackType) -> str:
    name: str = frames.tb_frame.f_globals.get("__name__", "")
    return name.partition(".")[0]
