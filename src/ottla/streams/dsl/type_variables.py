"""The type variables in the signatures of streams and tables."""

from typing import TypeVar

K = TypeVar("K", covariant=True)
V = TypeVar("V", covariant=True)
NewKey = TypeVar("NewKey")
NewValue = TypeVar("NewValue")
Other = TypeVar("Other")
Total = TypeVar("Total")
