"""Texts that are shown outside the repository: the package's description, and the release notes.

Relative links would be broken there. They point into the repository if `OTTLA_REPOSITORY` has its address,
such as https://example.org/ottla/blob/v0.1.0. Otherwise they become plain text, and pictures are left out.
`python -m tools.description VERSION` prints the release notes.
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
    """Return a page of the repository's root without relative links."""

    def replace(link: re.Match[str]) -> str:
        if not repository:
            return "" if link["picture"] else link["text"]
        base = repository.replace("/blob/", "/raw/") if link["picture"] else repository
        return f"{link['picture']}[{link['text']}]({base}/{link['path']})"

    return _RELATIVE_LINK.sub(replace, markdown)


def package_metadata(readme: str, repository: str) -> dict[str, Any]:
    """Return the fields `readme` and `urls` of pyproject.toml."""
    published = _UNPUBLISHED.sub(_INSTALLATION, readme).replace("path/to/ottla", "ottla")
    text = with_absolute_links(published, repository)
    urls = {
        "Source": repository.rpartition("/blob/")[0],
        "Documentation": f"{repository}/docs/index.md",
        "Changelog": f"{repository}/CHANGELOG.md",
    }
    return {"readme": {"content-type": "text/markdown", "text": text}, "urls": urls if repository else {}}


def release_notes(changelog: str, version: str, repository: str) -> str:
    """Return the section of a version. Exits if the changelog has none."""
    _, heading, rest = changelog.partition(f"\n## {version}\n")
    if not heading:
        sys.exit(f"CHANGELOG.md has no heading `## {version}`.")
    section = rest.partition("\n## ")[0].strip()
    unwrapped = re.sub(r"(?<=\S)\n(?![-|#\n]) *", " ", section)  # GitHub shows each line break of a release
    return with_absolute_links(unwrapped, repository)


if __name__ == "__main__":
    changes = Path("CHANGELOG.md").read_text(encoding="utf-8")
    print(release_notes(changes, sys.argv[1], os.environ.get("OTTLA_REPOSITORY", "")))
