"""The metadata shell's commands, some of which are only available in interactive mode."""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from typing import Final

from ottla.cli.kafka.metadata_shell.columns import format_columns
from ottla.cli.kafka.metadata_shell.image_tree import Node
from ottla.cli.kafka.metadata_shell.paths import find_entries

ONE = ""
OPTIONAL = "?"
ANY = "*"
SOME = "+"
"""How many arguments a command takes, in argparse's notation."""
Lines = Iterator[str]


@dataclass(slots=True)
class Session:
    """The shell's state: its working directory, its history and the terminal's width.

    `width` is None if the output goes to a pipe.
    """

    root: Node
    width: int | None = None
    directory: str = "/"
    history: Sequence[str] = ()


@dataclass(frozen=True, slots=True)
class Command:
    """A shell command, and a description of the argument that it takes, if any."""

    about: str
    run: Callable[[Session, list[str]], Lines]
    argument: str = ""
    many: str = ONE
    argument_about: str = ""
    prompt_only: bool = False

    def accepts(self, count: int) -> bool:
        if not self.argument:
            return count == 0
        return {ONE: count == 1, OPTIONAL: count < 2, ANY: True, SOME: count > 0}[self.many]


class Exit(Exception):
    """Raised when the user asks to leave the shell."""


def _cat(session: Session, targets: list[str]) -> Lines:
    for target in targets:
        matches = find_entries(session.root, session.directory, target)
        if not matches:
            yield f"cat: {target}: No such file or directory."
        for entry in matches:
            yield entry.node if isinstance(entry.node, str) else f"cat: {target}: Is a directory"


def _cd(session: Session, targets: list[str]) -> Lines:
    target = targets[0] if targets else "/"
    matches = find_entries(session.root, session.directory, target)
    if not matches:
        yield f"cd: {target}: no such directory."
    for entry in matches:
        if isinstance(entry.node, str):
            yield f"cd: {target}: not a directory."
        else:
            session.directory = entry.absolute


def _exit(session: Session, targets: list[str]) -> Lines:
    raise Exit


def _find(session: Session, targets: list[str]) -> Lines:
    for target in _or_current_directory(targets):
        matches = find_entries(session.root, session.directory, target)
        if not matches:
            yield f"find: {target}: no such file or directory."
        for entry in matches:
            yield from _walk(target, entry.node)


def _walk(path: str, node: Node) -> Lines:
    yield path
    if not isinstance(node, str):
        for name, child in sorted(node().items()):
            yield from _walk(f"{path.rstrip('/') if path == '/' else path}/{name}", child)


def _history(session: Session, counts: list[str]) -> Lines:
    count = min(max(0, int(counts[0])), len(session.history)) if counts else len(session.history)
    for index in range(len(session.history) - count, len(session.history)):
        yield f"{index: 5d}  {session.history[index]}"


def _ls(session: Session, targets: list[str]) -> Lines:
    files: list[str] = []
    directories: list[tuple[str, list[str]]] = []
    for target in _or_current_directory(targets):
        matches = find_entries(session.root, session.directory, target)
        if not matches:
            yield f"ls: {target}: no such file or directory."
        for entry in matches:
            if isinstance(entry.node, str):
                files.append(entry.name)
            else:
                directories.append((entry.name, sorted(entry.node())))

    if files:
        yield from format_columns(files, session.width)
    show_headings = bool(files) or len(directories) > 1
    for index, (name, entries) in enumerate(directories):
        if entries:
            if show_headings:
                yield f"{name}:" if index == 0 and not files else f"\n{name}:"
            yield from format_columns(entries, session.width)


def _pwd(session: Session, targets: list[str]) -> Lines:
    yield session.directory


def _tree(session: Session, targets: list[str]) -> Lines:
    for target in targets:
        matches = find_entries(session.root, session.directory, target)
        if not matches:
            yield f"tree: {target}: No such file or directory."
        for entry in matches:
            yield from _tree_lines(entry.node, "")


def _tree_lines(node: Node, indent: str) -> Lines:
    if isinstance(node, str):
        yield indent + node
        return
    for name, child in sorted(node().items()):
        yield f"{indent}{name}:"
        yield from _tree_lines(child, f"{indent}  ")


def _or_current_directory(targets: list[str]) -> list[str]:
    return [target for target in targets if target] or ["."]


def _help(session: Session, targets: list[str]) -> Lines:
    from ottla.cli.kafka.metadata_shell.manual import help_text

    yield help_text(COMMANDS)


def _man(session: Session, names: list[str]) -> Lines:
    from ottla.cli.kafka.metadata_shell.manual import format_manual

    command = COMMANDS.get(names[0])
    if command is None:
        yield f"man: unknown command {names[0]}. Type help to get a list of commands."
    else:
        yield format_manual(names[0], command)


COMMANDS: Final = {
    "cat": Command(
        "Show the contents of metadata files.", _cat, "targets", SOME, "The metadata files to display."
    ),
    "cd": Command(
        "Set the current working directory.",
        _cd,
        "target",
        OPTIONAL,
        "The directory to change to.",
        prompt_only=True,
    ),
    "exit": Command("Exit the metadata shell.", _exit, prompt_only=True),
    "find": Command(
        "Search for nodes in the directory hierarchy.", _find, "paths", ANY, "The paths to start at."
    ),
    "help": Command("Display this help message.", _help, prompt_only=True),
    "history": Command(
        "Print command history.",
        _history,
        "numEntriesToShow",
        OPTIONAL,
        "The number of entries to show.",
        prompt_only=True,
    ),
    "ls": Command("List metadata nodes.", _ls, "targets", ANY, "The metadata node paths to list."),
    "man": Command(
        "Show the help text for a specific command.",
        _man,
        "cmd",
        ONE,
        "The command to get help text for.",
        prompt_only=True,
    ),
    "pwd": Command("Print the current working directory.", _pwd, prompt_only=True),
    "tree": Command(
        "Show the contents of metadata nodes in a tree structure.",
        _tree,
        "targets",
        SOME,
        "The metadata nodes to display.",
    ),
}


def execute(session: Session, words: list[str]) -> Lines:
    """Run a command line and yield its output."""
    while words and not words[-1]:
        words = words[:-1]
    if not words:
        return

    is_interactive = session.width is not None
    available = {
        name: candidate for name, candidate in COMMANDS.items() if is_interactive or not candidate.prompt_only
    }
    name, *arguments = words
    command = available.get(name)
    if command is None:
        choices = ", ".join(f"'{choice}'" for choice in available)
        yield f"invalid choice: '{name}' (choose from {choices})"
        return

    error = _argument_error(command, arguments)
    if error:
        yield error
    else:
        yield from command.run(session, arguments)


def _argument_error(command: Command, arguments: list[str]) -> str:
    """Return an error message if the arguments are invalid, or an empty string if they are valid."""
    for argument in arguments:
        if argument.startswith("-") and len(argument) > 1 and not argument[1:].isdecimal():
            return f"unrecognized arguments: '{argument}'"

    if command.accepts(len(arguments)):
        from ottla.cli.java.number import INT, is_number

        if command is COMMANDS["history"] and arguments and not is_number(arguments[0], INT):
            return (
                f"argument numEntriesToShow: could not convert '{arguments[0]}' to Integer "
                f'(For input string: "{arguments[0]}")'
            )
        return ""

    if command.accepts(len(arguments) + 1):
        return "too few arguments"
    return f"unrecognized arguments: '{arguments[1 if command.argument else 0]}'"
