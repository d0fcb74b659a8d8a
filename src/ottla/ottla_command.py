"""Formats `ottla` commands for messages and help, so that users can paste them into a shell."""

import os
import re
import shlex
import sys
from shutil import which
from typing import Final

_LAUNCHER: Final = os.path.abspath(f"{__file__}/../../../bin/ottla")
"""The launcher script, which exists in a checkout and in the image but not in an installed package."""
_OTTLA: Final = re.compile(r"(?<![\w/-])ottla(?= [\w-])")


def ottla_command(*words: str) -> str:
    """Return the `ottla` command with these arguments, to be run in the current directory."""
    program, *rest = launcher()
    return shell_command(_shortest_path(program) if program == _LAUNCHER else program, *rest, *words)


def portable_command(*words: str) -> str:
    """Return the `ottla` command without a path, for use in another directory or on another machine."""
    return shell_command("ottla", *words)


def tool_command(tool: str, *words: str) -> str:
    """Return the command for a Kafka tool: `bin/kafka-features.sh` in a checkout, or `ottla features`."""
    if launcher() != (_LAUNCHER,):
        return ottla_command(tool, *words)
    return shlex.join((_shortest_path(f"{os.path.dirname(_LAUNCHER)}/kafka-{tool}.sh"), *words))


def shell_command(*words: str) -> str:
    """Quote and join `words` into a command line for this platform's shell."""
    if sys.platform == "win32":
        line = " ".join(map(_quote_for_windows, words))
        # Without `&`, PowerShell would treat a quoted program name as a string.
        return f"& {line}" if line.startswith('"') else line
    return " ".join(map(_quote, words))


def with_runnable_commands(text: str) -> str:
    """Rewrite each `ottla` command in `text` so that it can be run from the current directory."""
    return _OTTLA.sub(lambda _: ottla_command(), text)


def launcher() -> tuple[str, ...]:
    """Return the arguments that start `ottla` from any directory.

    The program is given by name if it is on the PATH, and by its path otherwise.
    """
    on_path = which("ottla")
    if not is_checkout():
        # uvx adds its environment to this process's PATH, but the user's shell doesn't see it.
        is_uvx = uv_cache_bucket() == "archive"
        return ("ottla",) if on_path and not is_uvx else (sys.executable, "-m", "ottla")

    is_found = on_path is not None and os.path.samefile(on_path, _LAUNCHER)
    return ("ottla",) if is_found else (_LAUNCHER,)


def is_checkout() -> bool:
    """Return whether Ottla runs from a checkout or from the image, and can use the scripts in `bin/`."""
    return sys.platform != "win32" and os.path.exists(_LAUNCHER)


def uv_cache_bucket() -> str | None:
    """Return the part of uv's cache that contains this environment, or None if it is outside the cache.

    `uvx` keeps its environments in `CACHE/archive-v0/ID`. `uv run --with` creates one in
    `CACHE/builds-v0/ID`, and deletes it on exit. uv doesn't document this layout, so use the result only to
    give advice.
    """
    cache, directory = os.path.split(os.path.dirname(os.path.realpath(sys.prefix)))
    bucket = re.fullmatch(r"(\w+)-v\d+", directory)
    return bucket[1] if bucket and os.path.exists(f"{cache}/CACHEDIR.TAG") else None


def _quote(word: str) -> str:
    """Quote a word for the shell, with `$'...'` for unprintable characters.

    NUL is replaced, because it would truncate the word.
    """
    if word.isprintable():
        return shlex.quote(word)
    data = word.replace("\0", "\ufffd").encode(errors="surrogateescape")
    escaped = re.sub(rb"[^ -~]|['\\]", lambda match: b"\\x%02x" % match[0][0], data)
    return f"$'{escaped.decode()}'"


def _quote_for_windows(word: str) -> str:
    """Quote a word for PowerShell and cmd.exe.

    Characters that either shell interprets even inside quotes are written as PowerShell expressions.
    """
    if re.fullmatch(r"[\w+=:./\\-]+", word):
        return word

    parts = [
        character
        if character.isprintable() and character not in '"$%!`\u201c\u201d\u201e'
        else f"$([char]::ConvertFromUtf32({ord(character) or 0xFFFD}))"
        for character in word
    ]
    return f'"{"".join(parts)}"'


def _shortest_path(path: str) -> str:
    """Return the relative path of a script, or its absolute path if that is shorter."""
    relative = os.path.relpath(path)
    return min(relative if "/" in relative else f"./{relative}", path, key=len)
