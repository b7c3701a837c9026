"""The type variables of streams and tables."""

from decimal import Decimal
from typing import Any, TypeVar, Union

# With the defaults, a plain `Stream` stays a complete annotation.
K = TypeVar("K", default=Any)
V = TypeVar("V", default=Any)
# A new key, the other side of a join, and a result.
K2 = TypeVar("K2", default=Any)
W = TypeVar("W", default=Any)
R = TypeVar("R", default=Any)

Untyped = Union[None, int, float, Decimal, list[Any], dict[Any, Any], set[Any]]
"""First values that don't tell their aggregate's type: a sum that begins as 0 may become a Decimal."""
