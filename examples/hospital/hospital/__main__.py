"""Starts the command line. Ctrl-C ends it quietly, also while it still loads."""

import sys


def main() -> None:
    try:
        from hospital.demo.commands import run_command

        run_command()
    except KeyboardInterrupt:
        sys.exit(130)


if __name__ == "__main__":
    main()
