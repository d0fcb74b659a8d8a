"""Errors that end a tool, and their output in the form of Java exceptions."""

import sys
from typing import ClassVar


class ToolExit(Exception):
    """Makes the tool exit with this code. All output is already printed."""

    def __init__(self, code: int) -> None:
        super().__init__(code)
        self.code = code


class JavaException(Exception):
    """An exception of Kafka's tool. `java_class` is its class in a stack trace."""

    java_class: ClassVar[str] = "java.lang.RuntimeException"

    def __init__(self, message: str | None, java_class: str | None = None) -> None:
        super().__init__(message)
        self.message = message
        self.thrown = java_class or self.java_class
        self.suppressed: list[Exception] = []
        """Suppressed exceptions, which a stack trace includes."""


class IllegalArgument(JavaException):
    """An invalid argument."""

    java_class = "java.lang.IllegalArgumentException"


class TerseFailure(JavaException):
    """A failure that is printed without a stack trace (`TerseException`)."""

    java_class = "org.apache.kafka.tools.TerseException"


def execution_failure(error: Exception) -> JavaException:
    """Wrap an error in an ExecutionException, like futures in Kafka's clients."""
    return _wrapped(error, "java.util.concurrent.ExecutionException")


def runtime_failure(error: Exception) -> JavaException:
    """Wrap an error in a RuntimeException."""
    return _wrapped(error, "java.lang.RuntimeException")


def _wrapped(error: Exception, java_class: str) -> JavaException:
    wrapped = JavaException(thrown_text(error), java_class)
    wrapped.__cause__ = error
    return wrapped


def stack_trace(error: BaseException) -> str:
    """Return a Java stack trace without frames: class and message of the error and its causes."""
    has_text = error.args and error.args[0] is not None
    text = thrown_class(error) + (f": {error}\n" if has_text else "\n")
    if isinstance(error, JavaException):
        text += "".join(f"\tSuppressed: {stack_trace(suppressed)}" for suppressed in error.suppressed)
    return text if error.__cause__ is None else f"{text}Caused by: {stack_trace(error.__cause__)}"


def message_of(error: BaseException) -> str:
    return str(error) if error.args and error.args[0] is not None else "null"


def thrown_text(error: BaseException) -> str:
    """Return class and message of an error like Java's `toString`."""
    return f"{thrown_class(error)}: {message_of(error)}" if error.args else thrown_class(error)


def thrown_class(error: BaseException) -> str:
    """Return the name of the Java class that corresponds to `error`."""
    if isinstance(error, JavaException):
        return error.thrown
    from ottla.cli.java.exception_names import exception_class

    return exception_class(error)


def print_error(error: Exception) -> None:
    """Print message and stack trace to stderr, like tools that do not handle an exception."""
    sys.stderr.write(f"{message_of(error)}\n{stack_trace(error)}\n")
