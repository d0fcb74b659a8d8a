"""Prints errors as Apache Kafka's tools for groups do."""

import sys


def print_error(text: str) -> None:
    """Print an error to standard output, after an empty line. The tool continues."""
    sys.stdout.write(f"\nError: {text}\n")
