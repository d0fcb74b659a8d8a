"""Ottla's own `ottla` subcommands, as opposed to the reimplemented Kafka tools.

Each module or subpackage defines a Click command named `command`, whose docstring is its `--help` text.
Shared options and output helpers live in `ottla.cli.terminal`. For a short example, start with `may_stop`.
"""
