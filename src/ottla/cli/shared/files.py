"""Reads the files that command lines name."""

from typing import Final

from ottla.cli.java.exceptions import JavaException

_JAVA_CLASSES: Final = {
    FileNotFoundError: "java.nio.file.NoSuchFileException",
    PermissionError: "java.nio.file.AccessDeniedException",
}


class UnreadableFile(JavaException):
    """A file that cannot be read. The message is only the path, as in Java. `sentence` has the reason."""

    def __init__(self, path: str, error: OSError) -> None:
        super().__init__(path, _JAVA_CLASSES.get(type(error), "java.nio.file.FileSystemException"))
        self.sentence = f"Can't read the file {path}: {error.strerror}."


def read_bytes(path: str) -> bytes:
    """Return the content of a file. Raises UnreadableFile."""
    try:
        with open(path, "rb") as file:
            return file.read()
    except OSError as error:
        raise UnreadableFile(path, error) from None


def read_text(path: str) -> str:
    """Return the text of a file, without the byte order mark that some editors add. Raises UnreadableFile."""
    return read_bytes(path).decode("utf-8-sig", "replace")
