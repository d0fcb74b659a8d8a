"""Replaces `mermaid` blocks on the site with the SVG images that `make diagrams` rendered.

Otherwise, the theme would load Mermaid from a third-party site and render the diagrams in each reader's
browser.
"""

import hashlib
import re
from pathlib import Path
from typing import Any

from pymdownx.superfences import SuperFencesException  # type: ignore[import-untyped]

PICTURES = Path(__file__).parent / "pictures"
_DOCS = Path(__file__).parents[2] / "docs"
_BLOCK = re.compile(r"^```mermaid\n(.*?)^```$", re.MULTILINE | re.DOTALL)


def sources() -> dict[Path, str]:
    """Return the source of each diagram in docs/, keyed by the path of its image."""
    blocks = [
        block for page in _DOCS.rglob("*.md") for block in _BLOCK.findall(page.read_text(encoding="utf-8"))
    ]
    return {_picture_of(source): source for source in blocks}


def fence(source: str, *arguments: Any, **options: Any) -> str:
    """Return the HTML for a `mermaid` block. The SVG is inlined so that it uses the theme's colours."""
    picture = _picture_of(source)
    if not picture.exists():
        raise SuperFencesException(f"Run `make diagrams`. This diagram has no picture:\n{source}")
    return f'<div class="diagram" tabindex="0">{picture.read_text(encoding="utf-8")}</div>'


def _picture_of(source: str) -> Path:
    return PICTURES / f"diagram-{hashlib.sha256(source.strip().encode()).hexdigest()[:10]}.svg"
