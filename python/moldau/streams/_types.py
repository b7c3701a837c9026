"""The type variables of streams and tables."""

from __future__ import annotations

from decimal import Decimal
from typing import TYPE_CHECKING, Any, Union

# With the defaults, a plain `Stream` stays a complete annotation. Python has them from 3.13 on.
if TYPE_CHECKING:
    from typing_extensions import TypeVar

    K = TypeVar("K", default=Any)
    V = TypeVar("V", default=Any)
    # A new key, the other side of a join, and a result.
    K2 = TypeVar("K2", default=Any)
    W = TypeVar("W", default=Any)
    R = TypeVar("R", default=Any)
else:
    from typing import TypeVar

    K, V, K2, W, R = TypeVar("K"), TypeVar("V"), TypeVar("K2"), TypeVar("W"), TypeVar("R")

Untyped = Union[None, int, float, Decimal, list[Any], dict[Any, Any], set[Any]]
"""First values that don't tell their aggregate's type: a sum that begins as 0 may become a Decimal."""
