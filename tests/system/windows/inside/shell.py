"""Run many `ottla` commands in one process, because Python starts slowly under Wine.

Each input line holds the arguments as JSON. The response contains the exit code, the output and the errors.
"""

import json
import sys
from contextlib import redirect_stderr, redirect_stdout
from io import BytesIO, TextIOWrapper

from ottla.cli.main import run

if __name__ == "__main__":
    for line in sys.stdin:
        out, err = (TextIOWrapper(BytesIO(), "utf-8") for _ in range(2))
        with redirect_stdout(out), redirect_stderr(err):
            code = run(json.loads(line))
        out.seek(0)
        err.seek(0)
        sys.stdout.write(json.dumps([code, out.read(), err.read()]) + "\n")
        sys.stdout.flush()
