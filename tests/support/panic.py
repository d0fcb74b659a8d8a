"""The error of an extension in Rust, such as Polars or pydantic-core."""


class PanicException(BaseException):
    """Like the error with which PyO3 reports a panic. It is no `Exception`."""
