"""Entry point for `python -m ottla`, which is equivalent to the `ottla` command."""

from ottla.cli.main import main

main()
