"""Standard input for commands that run in the test's own process."""

from collections.abc import Iterator
from contextlib import contextmanager
from tempfile import TemporaryFile

import pytest


@contextmanager
def standard_input(content: bytes) -> Iterator[None]:
    """Redirect `sys.stdin` to a real file, because commands may read from its descriptor."""
    with TemporaryFile("w+", encoding="utf-8") as file, pytest.MonkeyPatch.context() as patch:
        file.buffer.write(content)
        file.seek(0)
        patch.setattr("sys.stdin", file)
        yield
