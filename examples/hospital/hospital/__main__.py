"""The command-line entry point. Ctrl-C exits quietly, even while modules are still being imported."""

import sys


def main() -> None:
    try:
        from hospital.demo.commands import run_command

        run_command()
    except KeyboardInterrupt:
        sys.exit(130)


if __name__ == "__main__":
    main()
