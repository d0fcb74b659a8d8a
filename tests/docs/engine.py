"""The Docker engine and Kubernetes cluster that tests may modify. Both must be specified explicitly."""

import os
import shutil

ENGINE = os.environ.get("OTTLA_ENGINE", "")
"""The engine's address, in the form of DOCKER_HOST."""
KUBERNETES = os.environ.get("OTTLA_KUBERNETES", "")
"""The path of a kubeconfig file. Its cluster must have the image `ottla`."""


def missing_docker() -> str | None:
    """Return why Docker can't be used, or None if it can."""
    if not ENGINE:
        return "no Docker engine was given, as in `make nightly ENGINE=unix:///var/run/docker.sock`"
    return None if shutil.which("docker") else "docker is not installed"


def missing_kubernetes() -> str | None:
    """Return why Kubernetes can't be used, or None if it can."""
    if not KUBERNETES:
        return "no Kubernetes was given, as in `make nightly KUBERNETES=path/to/kubeconfig`"
    return None if shutil.which("kubectl") else "kubectl is not installed"
