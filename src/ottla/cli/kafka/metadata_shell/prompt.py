"""The metadata shell's interactive mode, with line editing, history and tab completion."""

import sys
from collections.abc import Iterator
from shutil import get_terminal_size

from ottla.cli.kafka.metadata_shell.commands import COMMANDS, Exit, Session, execute
from ottla.cli.kafka.metadata_shell.image_tree import Node
from ottla.cli.kafka.metadata_shell.paths import find_entries

_PROMPT = ">> "


def run_prompt(root: Node) -> None:
    """Read and run commands until the user exits."""
    lines: list[str] = []
    width = get_terminal_size().columns if sys.stdout.isatty() else 0
    session = Session(root, width, history=lines)
    if sys.stdin.isatty():
        _edit_lines(session)

    sys.stdout.write("[ Kafka Metadata Shell ]\n")
    while True:
        try:
            line = input(_PROMPT)
            if line.strip():
                lines.append(line)
            for text in execute(session, split_words(line)):
                sys.stdout.write(f"{text}\n")
        except KeyboardInterrupt:
            sys.stdout.write("^C\n")
        except (EOFError, Exit):
            return


def split_words(line: str) -> list[str]:
    """Split a line into words at whitespace that isn't quoted or escaped."""
    words = [""]
    quote = ""
    chars = iter(line)
    for char in chars:
        if char == "\\":
            words[-1] += next(chars, "")
        elif quote:
            if char == quote:
                quote = ""
            else:
                words[-1] += char
        elif char in "'\"":
            quote = char
        elif char.isspace():
            words += [""] if words[-1] else []
        else:
            words[-1] += char
    return words


def completions(session: Session, words: list[str]) -> Iterator[str]:
    """Yield the possible completions for the last word in `words`."""
    *before, prefix = words
    if not before or before[0] == "man":
        yield from (name for name in COMMANDS if name.startswith(prefix))
        return

    head, slash, last = prefix.rpartition("/")
    for entry in find_entries(session.root, session.directory, head + slash or "."):
        if not isinstance(entry.node, str):
            for name, child in sorted(entry.node().items()):
                if name.startswith(last):
                    yield head + slash + name + ("" if isinstance(child, str) else "/")


def _edit_lines(session: Session) -> None:
    import readline

    def complete(text: str, state: int) -> str | None:
        typed = readline.get_line_buffer()[: readline.get_endidx()]
        candidates = list(completions(session, split_words(typed)))
        return candidates[state] if state < len(candidates) else None

    readline.set_completer_delims(" ")
    readline.set_completer(complete)
    readline.parse_and_bind("tab: complete")
