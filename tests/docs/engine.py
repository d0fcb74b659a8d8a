"""The Docker engine that tests may use. They create and remove containers, so it must be given explicitly."""

import os
import shutil

ENGINE = os.environ.get("OTTLA_ENGINE", "")
"""The engine's address, in the form of DOCKER_HOST."""


def missing_docker() -> str | None:
    """Return why Docker can't be used, or None if it can."""
    if not ENGINE:
        return "no Docker engine was given, as in `make nightly ENGINE=unix:///var/run/docker.sock`"
    return None if shutil.which("docker") else "docker is not installed"
