"""A Markdown extension that fixes links from the site to repository files that aren't pages.

If the `OTTLA_REPOSITORY` environment variable is set to the repository's URL, such as
https://example.org/ottla/blob/main, these links point there. Otherwise, they become plain text.
"""

import os
from pathlib import Path
from typing import Any
from xml.etree.ElementTree import Element

from markdown import Markdown
from markdown.extensions import Extension
from markdown.treeprocessors import Treeprocessor

_ROOT = Path(__file__).parents[2]


class _LinksOutside(Treeprocessor):
    def run(self, root: Element) -> None:
        repository = os.environ.get("OTTLA_REPOSITORY")
        for link in root.iter("a"):
            target = link.get("href", "")
            path = target.rpartition("../")[2]
            if path == target or not (_ROOT / path.partition("#")[0]).exists():
                continue

            if repository:
                link.set("href", f"{repository}/{path}")
            else:
                link.tag = "span"
                del link.attrib["href"]


class _Outside(Extension):
    def extendMarkdown(self, md: Markdown) -> None:  # noqa: N802 - name defined by Markdown
        # Low priority, so it runs after links are parsed.
        md.treeprocessors.register(_LinksOutside(md), "outside", 1)


def makeExtension(**config: Any) -> Extension:  # noqa: N802 - name defined by Markdown
    return _Outside(**config)
