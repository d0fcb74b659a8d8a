"""Type variables used in stream and table signatures."""

from decimal import Decimal
from typing import TypeVar, TypeVarTuple

K = TypeVar("K", covariant=True)
V = TypeVar("V", covariant=True)
Key = TypeVarTuple("Key")
"""The arguments that a function receives before the values: none by default, or the key after
`with_key()`."""
NewKey = TypeVar("NewKey")
NewValue = TypeVar("NewValue")
Other = TypeVar("Other")
Total = TypeVar("Total")
Number = TypeVar("Number", bound=float | Decimal)
