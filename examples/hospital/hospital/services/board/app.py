"""Consumes the topics into the view, and serves the board's web page."""

import os
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, closing
from pathlib import Path
from typing import Any, Final

from fastapi import FastAPI, Request
from fastapi.middleware.trustedhost import TrustedHostMiddleware
from fastapi.staticfiles import StaticFiles

from hospital import events
from hospital.services.board.view import View
from hospital.settings import HOST_NAMES, KAFKA
from ottla.client import Consumer, ConsumerRecord, Supervisor, Topic, TopicPartition

DEAD_LETTERS: Final = "board-dead-letters"
TOPICS: Final[list[Topic[str, Any]]] = [
    *(events.patients, events.admissions, events.pulses, events.alerts),
    *(events.lab_results, events.prescriptions, events.dispensed, events.bills),
]


def follower(view: View) -> Supervisor:
    """Return a supervisor that applies all events to the view.

    The board doesn't join a consumer group: it reads every partition and stores its offsets alongside its
    data. If the consumer fails, the process exits so that it can be restarted, rather than showing stale
    data.
    """
    consumer = Consumer(TOPICS, properties=KAFKA)

    async def load_offsets(_: object) -> dict[TopicPartition, tuple[int, str]]:
        """Load the offsets. This is a coroutine so that it runs in the thread that owns the database."""
        return view.offsets_in(consumer.cluster_id)

    async def store(records: list[ConsumerRecord[str, Any]]) -> None:
        view.apply(records)

    consumer.stored_offsets = load_offsets
    supervisor = Supervisor(exit_on_failure=True)
    supervisor.add(
        consumer,
        lambda: consumer.process(store, batch_size=2_000, batch_wait_ms=300, dead_letter_topic=DEAD_LETTERS),
    )
    return supervisor


@asynccontextmanager
async def lifespan(_: FastAPI) -> AsyncIterator[dict[str, object]]:
    with closing(View("board.db")) as view:
        async with follower(view) as supervisor:
            yield {"view": view, "supervisor": supervisor}


app = FastAPI(title="Ward board", lifespan=lifespan)
app.add_middleware(TrustedHostMiddleware, allowed_hosts=HOST_NAMES)


@app.get("/state")
async def state(request: Request) -> dict[str, Any]:
    links = {name: os.environ.get(f"{name.upper()}_URL") for name in ("admissions", "console", "panel")}
    return {
        "now_ms": int(time.time() * 1000),
        "beds": request.state.view.beds(),
        "is_live": request.state.supervisor.health.is_ready,
        **links,
    }


@app.get("/stays")
async def stays(request: Request) -> dict[str, str]:
    view: View = request.state.view
    return view.stays()


app.mount("/", StaticFiles(directory=Path(__file__).parent / "page", html=True))
