"""Writes the generated pages in docs/: `python -m tools.docs`."""

import sys

from tools.docs.pages import pages


def main() -> int:
    """Write every generated page, and return the exit code."""
    for path, text in pages().items():
        path.write_text(text, encoding="utf-8")
    return 0


if __name__ == "__main__":
    sys.exit(main())
