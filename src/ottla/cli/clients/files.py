"""Reads the files that are named on the command line."""

from typing import Final

from ottla.cli.java.exceptions import JavaException
from ottla.config.text_files import InvalidFile, read_text_file

_JAVA_CLASSES: Final = {
    FileNotFoundError: "java.nio.file.NoSuchFileException",
    PermissionError: "java.nio.file.AccessDeniedException",
}


class UnreadableFile(JavaException):
    """Raised when a file can't be read.

    As in Java, the message for an OSError is just the path. The `sentence` attribute explains what went
    wrong.
    """

    def __init__(self, path: str, error: OSError | InvalidFile) -> None:
        if isinstance(error, InvalidFile):
            super().__init__(str(error), "java.io.IOException")
            self.sentence = str(error)
        else:
            super().__init__(path, _JAVA_CLASSES.get(type(error), "java.nio.file.FileSystemException"))
            self.sentence = f"Can't read the file {path}: {error.strerror}."


def read_bytes(path: str) -> bytes:
    """Return a file's contents, raising UnreadableFile if it can't be read."""
    try:
        with open(path, "rb") as file:
            return file.read()
    except OSError as error:
        raise UnreadableFile(path, error) from None


def read_text(path: str) -> str:
    """Return a file's text, raising UnreadableFile if it can't be read or is not UTF-8."""
    try:
        return read_text_file(path)
    except (OSError, InvalidFile) as error:
        raise UnreadableFile(path, error) from None
