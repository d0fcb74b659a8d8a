"""Wait for pods to start, or exit with Kubernetes' explanation of why they haven't."""

import sys
import time
from typing import Any
from urllib.parse import urlencode

from kubernetes_api import EVENTS, PODS, call


def wait_until_started(selector: str, timeout_s: int) -> None:
    """Wait until pods matching `selector` exist, and all are scheduled with their volumes and images."""
    for _ in range(timeout_s):
        listed = call("GET", f"{PODS}?{urlencode({'labelSelector': selector})}")["items"]
        pods = [pod for pod in listed if "deletionTimestamp" not in pod["metadata"]]
        pending = [pod for pod in pods if pod["status"]["phase"] == "Pending"]
        if pods and not pending:
            return
        time.sleep(1)

    reasons = "\n".join(map(_describe, pending)) or f"No pod has the labels {selector}."
    sys.exit(f"The upgrade has stopped after {timeout_s} seconds (upgrade.pendingSeconds).\n{reasons}")


def _describe(pod: Any) -> str:
    query = urlencode({"fieldSelector": f"involvedObject.uid={pod['metadata']['uid']},type=Warning"})
    warnings = dict.fromkeys(event["message"] for event in call("GET", f"{EVENTS}?{query}")["items"])
    return "\n  ".join([f"{pod['metadata']['name']} has not started.", *warnings])


if __name__ == "__main__":
    wait_until_started(sys.argv[1], int(sys.argv[2]))
