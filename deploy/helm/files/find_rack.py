"""Write the Kubernetes node's zone to a file before a broker starts.

The file is empty if the node has no zone.
"""

import sys
from pathlib import Path

from kubernetes_api import call

machine, label, file = sys.argv[1:]
Path(file).write_text(call("GET", f"/api/v1/nodes/{machine}")["metadata"]["labels"].get(label, ""))
