"""The error raised when a Rust extension, such as Polars or pydantic-core, panics."""


class PanicException(BaseException):
    """Like the error with which PyO3 reports a panic. It is no `Exception`."""
