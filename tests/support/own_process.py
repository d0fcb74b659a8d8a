"""Run a test in a separate process, because it changes or measures process-wide state.

Fixture brokers run in threads alongside each test, so a file size limit, for example, would crash them.
"""

import os
import pickle
import subprocess
import sys
from collections.abc import Callable
from functools import wraps

_RUN = """
import pickle, sys, tests.support.chosen_build
test, arguments = pickle.load(sys.stdin.buffer)
test.__wrapped__(**arguments)
"""


def in_own_process(test: Callable[..., None]) -> Callable[..., None]:
    """Decorate a test whose arguments can be pickled."""

    @wraps(test)
    def run(**arguments: object) -> None:
        child = subprocess.run(
            [sys.executable, "-W", "error", "-c", _RUN],
            input=pickle.dumps((run, arguments)),
            env=os.environ | {"PYTHONPATH": os.pathsep.join(sys.path)},
            capture_output=True,
        )
        assert child.returncode == 0, child.stderr.decode()

    return run
