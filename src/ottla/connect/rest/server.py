"""Serves the REST interface of one worker."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from ottla.connect.herder.herder import Herder


@asynccontextmanager
async def serving(herder: Herder) -> AsyncIterator[str]:
    """Listen, and yield the URL for other workers. The herder starts afterwards. Raises ConfigException."""
    yield herder.state.config.listeners[0]
