"""A Hatch hook that sets the package's description and URLs, which depend on the repository building it."""

import os
import runpy
from pathlib import Path
from typing import Any

from hatchling.metadata.plugin.interface import MetadataHookInterface


class DescriptionHook(MetadataHookInterface):
    """Fills in the metadata fields that `tools/description.py` computes."""

    def update(self, metadata: dict[str, Any]) -> None:
        module = runpy.run_path(str(Path(self.root, "tools/description.py")))  # builds can't import `tools`
        readme = Path(self.root, "README.md").read_text(encoding="utf-8")
        metadata.update(module["package_metadata"](readme, os.environ.get("OTTLA_REPOSITORY", "")))
