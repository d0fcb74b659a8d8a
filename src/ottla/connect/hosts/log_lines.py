"""The format of the log of a worker and its tasks, which is that of Kafka's workers."""

import logging
import sys


def log_to_stdout(context: str = "") -> None:
    """Write the log to the standard output. `context` names a task, as in `[lab|task-0] ` (KIP-449)."""
    logging.addLevelName(logging.WARNING, "WARN")
    line = f"[%(asctime)s] %(levelname)s {context.replace('%', '%%')}%(message)s (%(name)s)"
    logging.basicConfig(level=logging.INFO, format=line, stream=sys.stdout, force=True)
