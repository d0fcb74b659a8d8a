"""Rewrites a copy of docs/ for a release: `python -m tools.docs.published DIRECTORY`.

The pages in the repository assume that readers have a checkout, whereas readers of the published site install
Ottla with pip.
"""

import re
import sys
from pathlib import Path

_UNPUBLISHED = re.compile(r"^\*\*(Nothing is published yet|Aún no hay nada publicado)(.+\n)+\n", re.MULTILINE)
"""The paragraph that explains how to use a checkout."""
_INSTALL = """
<!-- takes long -->
```sh
pip install "ottla[server]"
```

"""
_ENGLISH = (
    "[Install Ottla](installation.md) in a virtual environment with Python 3.11 or newer. "
    "Activate that environment in each terminal that you open.\n"
)
_SPANISH = (
    "[Instale Ottla](installation.md) en un entorno virtual con Python 3.11 o posterior. "
    "Active ese entorno en cada terminal que abra.\n"
)
FIRST_PAGES = {"quickstart.md": _ENGLISH, "es/quickstart.md": _SPANISH}
"""The pages that must work without a checkout, mapped to the text that introduces `pip install`."""
_INSTALLED_COMMANDS = {
    r"make start": "ottla start",
    r"make \.venv/test": "pip install confluent-kafka",
    r"\.venv/bin/python": "python",
    r"bin/ottla": "ottla",
    r"bin/kafka-([a-z-]+)\.sh": r"ottla \1",
}


def published(name: str, markdown: str) -> str:
    """Return the release version of a page. `name` is its path relative to docs/."""
    markdown = markdown.replace("path/to/ottla", "ottla")
    if name not in FIRST_PAGES:
        return _UNPUBLISHED.sub("", markdown)

    for pattern, command in _INSTALLED_COMMANDS.items():
        markdown = re.sub(pattern, command, markdown)
    return _UNPUBLISHED.sub(FIRST_PAGES[name] + _INSTALL, markdown)


if __name__ == "__main__":
    directory = Path(sys.argv[1])
    for page in directory.rglob("*.md"):
        text = published(str(page.relative_to(directory)), page.read_text(encoding="utf-8"))
        page.write_text(text, encoding="utf-8")
