"""Generates the keys and values for test records."""

import os
import sys
from collections.abc import Callable, Iterator
from itertools import count, repeat
from random import Random  # noqa: TID251  # a seed repeats the same records

from ottla.cli.clients.files import UnreadableFile, read_bytes
from ottla.cli.java.exceptions import IllegalArgument
from ottla.config.text_files import InvalidFile, decode_text

_LETTERS = bytes(65 + value % 26 for value in range(256))


def random_letters(size: int, entropy: Callable[[int], bytes] = os.urandom) -> Iterator[bytes]:
    """Generate values made of random capital letters."""
    while True:
        yield entropy(size).translate(_LETTERS)


def numbers() -> Iterator[bytes]:
    """Generate 0, 1, 2 and so on."""
    return (b"%d" % number for number in count())


def keys(distribution: str, key_range: int, random: Random) -> Iterator[bytes | None]:
    """Generate record keys according to `distribution`.

    `none` gives null keys. `range` cycles through the numbers below `key_range`, and `random` picks from them
    at random.
    """
    if distribution == "none":
        return repeat(None)
    if distribution == "range":
        return (b"%d" % (number % key_range) for number in count())
    return (b"%d" % random.randrange(key_range) for _ in repeat(None))


def payloads_from_file(path: str, delimiter: str, random: Random) -> Iterator[bytes]:
    """Generate values by picking at random from the delimited payloads in a file.

    Raises IllegalArgument if the file is empty or can't be read.
    """
    sys.stdout.write(f"Reading payloads from: {os.path.abspath(path)}\n")
    try:
        text = decode_text(read_bytes(path), path)  # a payload may contain carriage returns
    except UnreadableFile:
        text = ""
    except InvalidFile as error:
        raise IllegalArgument(str(error)) from None
    if not text:
        raise IllegalArgument("File does not exist or empty file provided.")

    payloads = [part.encode() for part in text.removesuffix(delimiter).split(delimiter)]
    sys.stdout.write(f"Number of records read: {len(payloads)}\n")
    return (random.choice(payloads) for _ in repeat(None))
