"""Prepares text that is shown outside the repository: the package description and release notes.

Relative links would break there. If `OTTLA_REPOSITORY` is set to the repository's URL, such as
https://example.org/ottla/blob/v0.3.0, they become absolute links. Otherwise, they become plain text and
images are dropped. `python -m tools.description VERSION` prints the release notes.
"""

import os
import re
import sys
from pathlib import Path
from typing import Any

_RELATIVE_LINK = re.compile(r"(?P<picture>!?)\[(?P<text>[^\[\]]*)\]\((?!\w+:|#)(?P<path>[^)\s]+)\)")
_UNPUBLISHED = re.compile(r"^\*\*Nothing is published yet.*", re.MULTILINE)
_INSTALLATION = (
    '`pip install "ottla[all]"` installs all parts, and `ottla start` starts a node. '
    "The commands below with `make`, `bin/` or `docker-compose` need a checkout."
)


def with_absolute_links(markdown: str, repository: str) -> str:
    """Rewrite the relative links in a Markdown page from the repository root."""

    def replace(link: re.Match[str]) -> str:
        if not repository:
            return "" if link["picture"] else link["text"]
        base = repository.replace("/blob/", "/raw/") if link["picture"] else repository
        return f"{link['picture']}[{link['text']}]({base}/{link['path']})"

    return _RELATIVE_LINK.sub(replace, markdown)


def package_metadata(readme: str, repository: str) -> dict[str, Any]:
    """Return the `readme` and `urls` fields for pyproject.toml."""
    published = _UNPUBLISHED.sub(_INSTALLATION, readme).replace("path/to/ottla", "ottla")
    text = with_absolute_links(published, repository)
    urls = {
        "Source": repository.rpartition("/blob/")[0],
        "Documentation": f"{repository}/docs/index.md",
        "Changelog": f"{repository}/CHANGELOG.md",
    }
    return {"readme": {"content-type": "text/markdown", "text": text}, "urls": urls if repository else {}}


def release_notes(changelog: str, version: str, repository: str) -> str:
    """Return the changelog section for `version`. Exit if there isn't one."""
    _, heading, rest = changelog.partition(f"\n## {version}\n")
    if not heading:
        sys.exit(f"CHANGELOG.md has no heading `## {version}`.")

    section = rest.partition("\n## ")[0].strip()
    # GitHub preserves line breaks in release notes.
    unwrapped = re.sub(r"(?<=\S)\n(?![-|#\n]) *", " ", section)
    return with_absolute_links(unwrapped, repository)


if __name__ == "__main__":
    changes = Path("CHANGELOG.md").read_text(encoding="utf-8")
    print(release_notes(changes, sys.argv[1], os.environ.get("OTTLA_REPOSITORY", "")))
