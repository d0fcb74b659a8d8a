"""A Hatch hook that adds the compiled modules to a wheel.

On Windows, or if there is no compiler, the wheel is pure Python.
"""

import os
import subprocess
import sys
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface


class CompileHook(BuildHookInterface):
    """Runs `tools/compile.py` before hatchling collects the files."""

    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        self._scratch = TemporaryDirectory()
        if sys.platform == "win32":  # the compiled modules aren't tested on Windows
            return

        # An editable install runs from the checkout, so it looks for the compiled modules there too.
        built = Path(self.root, "build/compiled")
        folder = built if version == "editable" else Path(self._scratch.name)

        paths = [str(Path(self.root, "src")), *os.environ.get("PYTHONPATH", "").split(os.pathsep)]
        environment = os.environ | {"PYTHONPATH": os.pathsep.join(filter(None, paths))}
        command = [sys.executable, "-m", "tools.compile", str(folder), str(built)]

        if subprocess.run(command, cwd=self.root, env=environment, check=False).returncode:
            self.app.display_warning("Nothing was compiled: records are processed more slowly")
        elif version != "editable":
            build_data["force_include"][str(folder)] = "ottla/_compiled"
            build_data["pure_python"] = False
            build_data["infer_tag"] = True

    def finalize(self, version: str, build_data: dict[str, Any], artifact_path: str) -> None:
        self._scratch.cleanup()
