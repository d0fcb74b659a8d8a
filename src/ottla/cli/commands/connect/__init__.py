"""`ottla connect`: start a Connect worker, and show or change its connectors."""


def run(arguments: list[str]) -> int:
    from ottla.cli.commands.connect import start

    return start.run(arguments[1:])
