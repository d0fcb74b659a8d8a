"""Errors that stop a tool, and helpers that print them as Java exceptions."""

import sys
from typing import ClassVar


class ToolExit(Exception):
    """Raised to exit a tool with the given code, once all of its output has been printed."""

    def __init__(self, code: int) -> None:
        super().__init__(code)
        self.code = code


class JavaException(Exception):
    """An exception that Kafka's tool would throw. Stack traces show it under the name `java_class`."""

    java_class: ClassVar[str] = "java.lang.RuntimeException"

    def __init__(self, message: str | None, java_class: str | None = None) -> None:
        super().__init__(message)
        self.message = message
        self.thrown = java_class or self.java_class
        self.suppressed: list[Exception] = []
        """Suppressed exceptions to include in the stack trace."""


class IllegalArgument(JavaException):
    """An invalid argument."""

    java_class = "java.lang.IllegalArgumentException"


class TerseFailure(JavaException):
    """A failure that is printed without a stack trace (`TerseException`)."""

    java_class = "org.apache.kafka.tools.TerseException"


def execution_failure(error: Exception) -> JavaException:
    """Wrap an error in an ExecutionException, as the futures in Kafka's clients do."""
    return _wrapped(error, "java.util.concurrent.ExecutionException")


def runtime_failure(error: Exception) -> JavaException:
    """Wrap an error in a RuntimeException."""
    return _wrapped(error, "java.lang.RuntimeException")


def _wrapped(error: Exception, java_class: str) -> JavaException:
    wrapped = JavaException(format_throwable(error), java_class)
    wrapped.__cause__ = error
    return wrapped


def format_stack_trace(error: BaseException) -> str:
    """Format an error and its causes as a Java stack trace, without the frames."""
    has_text = error.args and error.args[0] is not None
    text = java_class_name(error) + (f": {error}\n" if has_text else "\n")
    if isinstance(error, JavaException):
        text += "".join(f"\tSuppressed: {format_stack_trace(suppressed)}" for suppressed in error.suppressed)
    return text if error.__cause__ is None else f"{text}Caused by: {format_stack_trace(error.__cause__)}"


def message_of(error: BaseException) -> str:
    return str(error) if error.args and error.args[0] is not None else "null"


def format_throwable(error: BaseException) -> str:
    """Format an error's class and message the way Java's `toString` does."""
    return f"{java_class_name(error)}: {message_of(error)}" if error.args else java_class_name(error)


def java_class_name(error: BaseException) -> str:
    """Return the name of the Java class that corresponds to `error`."""
    if isinstance(error, JavaException):
        return error.thrown
    from ottla.cli.java.exception_names import exception_class

    return exception_class(error)


def print_error(error: Exception) -> None:
    """Print an error's message and stack trace to stderr, as Kafka's tools do for unhandled exceptions."""
    sys.stderr.write(f"{message_of(error)}\n{format_stack_trace(error)}\n")
