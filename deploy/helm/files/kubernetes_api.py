"""A minimal Kubernetes API client that authenticates with the pod's service account."""

import json
import os
import ssl
import sys
from http import HTTPStatus
from http.client import HTTPSConnection
from pathlib import Path
from typing import Any

_ACCOUNT = Path("/var/run/secrets/kubernetes.io/serviceaccount")
_NAMESPACE = (_ACCOUNT / "namespace").read_text()
PODS = f"/api/v1/namespaces/{_NAMESPACE}/pods"
EVENTS = f"/api/v1/namespaces/{_NAMESPACE}/events"
STATEFUL_SETS = f"/apis/apps/v1/namespaces/{_NAMESPACE}/statefulsets"


def call(method: str, path: str, patch: Any = None) -> Any:
    """Return the object at `path`, or None if it does not exist. Exit if the request fails."""
    # Avoid the default context, because its strict checks reject the CA certificates of older clusters.
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.load_verify_locations(_ACCOUNT / "ca.crt")
    connection = HTTPSConnection(
        os.environ["KUBERNETES_SERVICE_HOST"],
        int(os.environ["KUBERNETES_SERVICE_PORT"]),
        timeout=60,
        context=context,
    )

    headers = {"Authorization": f"Bearer {(_ACCOUNT / 'token').read_text()}"}
    if patch:
        headers["Content-Type"] = "application/merge-patch+json"

    try:
        connection.request(method, path, body=json.dumps(patch) if patch else None, headers=headers)
        response = connection.getresponse()
        body = response.read().decode()
    except OSError as error:
        sys.exit(f"Kubernetes does not respond to {method} {path}: {error}")
    finally:
        connection.close()

    if response.status == HTTPStatus.NOT_FOUND:
        return None
    if response.status >= HTTPStatus.BAD_REQUEST:
        sys.exit(f"Kubernetes has refused {method} {path}: {body}")
    return json.loads(body)
