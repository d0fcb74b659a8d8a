"""A test schema registry with a dedicated broker."""

from collections.abc import Iterator
from contextlib import contextmanager

from ottla import testing
from tests.support.http_calls import call


def subjects(url: str) -> list[str]:
    """Return the subjects of a registry in alphabetical order."""
    return list(call(f"{url}/subjects").body)


@contextmanager
def schema_registry(level: str | None = None) -> Iterator[str]:
    """Run a registry and yield its URL."""
    with testing.broker() as kafka, testing.schema_registry(kafka) as url:
        if level is not None:
            call(f"{url}/config", "PUT", {"compatibility": level})
        yield url
