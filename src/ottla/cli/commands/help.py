"""`ottla help`: show a command's options, like COMMAND --help."""

import click

from ottla.cli.catalogue import TOOL_MODULES, run_tool, summary


@click.command()
@click.argument("words", nargs=-1, metavar="[COMMAND | kafka]")
def command(words: tuple[str, ...]) -> None:
    """Show a command's options, or list Kafka's tools."""
    root = click.get_current_context().find_root()
    if words == ("kafka",):
        formatter = root.make_formatter()
        with formatter.section(f"Kafka's tools. Run them as {root.command_path} TOOL"):
            formatter.write_dl([(name, summary(name)) for name in TOOL_MODULES])
        click.echo(formatter.getvalue(), nl=False)
    elif words and words[0] in TOOL_MODULES:
        run_tool(words[0], [*words[1:], "--help"])
    else:
        root.command.invoke(root.command.make_context(root.info_name, [*words, "--help"]))
