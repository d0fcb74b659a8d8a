"""Read compose files as Docker Compose does: with `include`, overrides and relative paths."""

from collections.abc import Sequence
from pathlib import Path
from typing import Any

import yaml


def read_services(files: Sequence[Path]) -> dict[str, Any]:
    """Return the merged services. All paths are relative to the first file, as with `docker compose -f`."""
    services: dict[str, Any] = {}
    folder = files[0].parent
    for file in files:
        content = yaml.safe_load(file.read_text())
        for included in content.get("include", ()):
            services |= read_services([folder / path for path in included["path"]])
        for name, service in content["services"].items():
            services[name] = _merge(services.get(name, {}), service, folder)
    return services


def _merge(old: dict[str, Any], new: dict[str, Any], folder: Path) -> dict[str, Any]:
    merged = old | new | {"environment": old.get("environment", {}) | new.get("environment", {})}
    for key in ("ports", "volumes"):
        added = [f"{folder}/{each[2:]}" if each.startswith("./") else each for each in new.get(key, ())]
        merged[key] = old.get(key, []) + added
    return merged
