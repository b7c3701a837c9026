"""Fingerprints of steps, by which an application notices that a new version computes a store's rows differently.

A function counts by its syntax tree, and by the constants and the program's functions that it refers to. Its name, place,
comments, annotations and local names don't count, nor does Python's version. Commits keep the fingerprints, so the
descriptions must never change.
"""

import ast
import enum
import functools
import hashlib
import inspect
import linecache
import operator
import sys
from datetime import date, time, timedelta
from decimal import Decimal
from types import CodeType, FunctionType, ModuleType
from typing import Any

from .. import _native
from ._fields import Field, NativeStep
from ._options import Store, as_store

_CONSTANTS = (type(None), int, float, str, bytes, Decimal, date, time, timedelta)
_IGNORED_PARTS = frozenset({"annotation", "returns", "type_comment", "type_params", "kind", "ctx", "simple"})
_MISSING = object()
_Definition = ast.Lambda | ast.FunctionDef


class _NoSource(Exception):
    """A function's source can't be read, so there is no fingerprint."""


@functools.lru_cache(maxsize=8)
def _definitions_in(source: str) -> list[_Definition]:
    try:
        return [node for node in ast.walk(ast.parse(source)) if isinstance(node, (ast.Lambda, ast.FunctionDef))]
    except SyntaxError:
        return []


def _first_line(node: _Definition) -> int:
    decorators = node.decorator_list if isinstance(node, ast.FunctionDef) else []
    return min([node.lineno, *(each.lineno for each in decorators)])


def _rank(node: _Definition, code: CodeType) -> tuple[int, int]:
    """Of the lambdas on one line, the right one is the innermost whose body holds the most instructions."""
    body = node.body if isinstance(node, ast.Lambda) else node
    start, end = (body.lineno, body.col_offset), (body.end_lineno or 0, body.end_col_offset or 0)
    inside = sum(start <= (line or 0, column or 0) < (last_line or 0, last_column or 0) <= end
                 for line, last_line, column, last_column in code.co_positions())
    return inside, node.col_offset


def _find_definition(function: FunctionType) -> _Definition:
    code = function.__code__
    source = "".join(linecache.getlines(code.co_filename, function.__globals__))
    found = [node for node in _definitions_in(source)
             if _first_line(node) == code.co_firstlineno and getattr(node, "name", "<lambda>") == code.co_name]
    if not found:
        raise _NoSource
    return max(found, key=lambda node: _rank(node, code))


def _statements(node: _Definition) -> list[ast.stmt]:
    if isinstance(node, ast.Lambda):
        return [ast.Return(node.body)]
    return node.body[ast.get_docstring(node) is not None:]


def _field_path(node: _Definition) -> tuple[str, ...]:
    """The path of a function that only reads a field of its value, such as `lambda order: order["shop"]`. Else empty."""
    body = _statements(node)
    at = body[0].value if len(body) == 1 and isinstance(body[0], ast.Return) else None
    path: tuple[str, ...] = ()
    while isinstance(at, (ast.Attribute, ast.Subscript)):
        name = at.attr if isinstance(at, ast.Attribute) else at.slice.value if isinstance(at.slice, ast.Constant) else None
        if not isinstance(name, str):
            return ()
        path, at = (name, *path), at.value
    is_value = isinstance(at, ast.Name) and [at.id] == [each.arg for each in node.args.args[-1:]]
    return path if is_value and not node.args.defaults else ()


def _is_library(module: str) -> bool:
    return module.partition(".")[0] in sys.stdlib_module_names | {"moldau"} and module != "__main__"


class _Describer:
    def __init__(self) -> None:
        self._seen: dict[int, int] = {}
        self._package: str | None = None

    def value(self, value: Any) -> str:
        if isinstance(value, enum.Enum):
            return self.value(value.value)
        if isinstance(value, _CONSTANTS):
            return ascii(value) if isinstance(value, (str, bytes)) else str(value)
        if isinstance(value, NativeStep):
            return self.value(value._description)
        if isinstance(value, (operator.itemgetter, operator.attrgetter, operator.methodcaller)):
            return self.value(value.__reduce__()[1])
        if isinstance(value, functools.partial):
            return self.value((value.func, value.args, value.keywords))
        if isinstance(value, (set, frozenset)):
            return f"{{{','.join(sorted(map(self.value, value)))}}}"
        if isinstance(value, tuple):
            return f"[{','.join(map(self.value, value))}]"
        if isinstance(value, (list, dict, FunctionType)):
            return self._once(value)
        if inspect.ismethod(value) or isinstance(value, (staticmethod, classmethod)):
            return self.value(value.__func__)
        if isinstance(call := inspect.getattr_static(type(value), "__call__", None), FunctionType):
            return self.value(call)
        if (wrapped := inspect.getattr_static(value, "__wrapped__", _MISSING)) is not _MISSING:
            return self.value(wrapped)
        is_named = isinstance(value, type) or inspect.isroutine(value)
        return getattr(value, "__name__", "object") if is_named else "object"

    def _once(self, value: list[Any] | dict[Any, Any] | FunctionType) -> str:
        """These may refer to themselves."""
        if id(value) in self._seen:
            return f"again {self._seen[id(value)]}"
        self._seen[id(value)] = len(self._seen)
        try:
            if isinstance(value, FunctionType):
                return self._function(value)
            return self.value(tuple(value)) if isinstance(value, list) else str(sorted(map(self.value, value.items())))
        finally:
            del self._seen[id(value)]

    def _function(self, function: FunctionType) -> str:
        module = function.__globals__.get("__name__", "")
        package = module.partition(".")[0]
        is_installed = "-packages" in function.__code__.co_filename and self._package not in (None, package)
        if _is_library(module) or is_installed:
            return self.value(function.__wrapped__) if hasattr(function, "__wrapped__") else function.__name__
        self._package = self._package or package
        node = _find_definition(function)
        if path := _field_path(node):
            return self.value(Field(path))
        names: dict[str, str] = {}
        for each in ast.walk(ast.Module([node.args, *_statements(node)], [])):  # type: ignore[list-item]
            if isinstance(each, ast.arg) or (isinstance(each, ast.Name) and isinstance(each.ctx, ast.Store)):
                names.setdefault(each.arg if isinstance(each, ast.arg) else each.id, f"local {len(names)}")
        defaults = self.value((function.__defaults__, function.__kwdefaults__))
        return f"function({len(node.args.args)},{defaults},{self._syntax(_statements(node), names, function)})"

    def _syntax(self, node: Any, names: dict[str, str], function: FunctionType) -> str:
        if isinstance(node, list):
            return f"[{','.join(self._syntax(each, names, function) for each in node)}]"
        if not isinstance(node, ast.AST):
            return ascii(node)
        if isinstance(node, ast.Constant):
            return self.value(node.value)
        if isinstance(node, ast.arg):
            return names[node.arg]
        if (found := _look_up(node, names, function)) is not _MISSING:
            return self.value(found)
        if isinstance(node, ast.Name):
            return names.get(node.id, node.id)
        # Later versions of Python add parts, which are empty in older programs.
        parts = (f"{name}={self._syntax(part, names, function)}" for name, part in sorted(ast.iter_fields(node))
                 if name not in _IGNORED_PARTS and part is not None and part != [])
        return f"{type(node).__name__}({','.join(parts)})"


def _look_up(node: ast.AST, names: dict[str, str], function: FunctionType) -> Any:
    """The value of a name from outside the function, or of an attribute such as `settings.rate`."""
    if isinstance(node, ast.Attribute):
        owner = _look_up(node.value, names, function)
        if owner is _MISSING or _is_library(owner.__name__ if isinstance(owner, ModuleType) else
                                            (owner if isinstance(owner, type) else type(owner)).__module__):
            return _MISSING
        return inspect.getattr_static(owner, node.attr, _MISSING)
    if not isinstance(node, ast.Name) or node.id in names:
        return _MISSING
    cells = dict(zip(function.__code__.co_freevars, function.__closure__ or ()))
    try:
        return cells[node.id].cell_contents if node.id in cells else function.__globals__.get(node.id, _MISSING)
    except ValueError:
        # The variable has no value yet.
        return _MISSING


def fingerprint(steps: object) -> str:
    """Of functions and constants in nested tuples. Empty if a function has no source."""
    try:
        return hashlib.sha256(_Describer().value(steps).encode()).hexdigest()[:8]
    except (_NoSource, RecursionError):
        return ""


def reads_field(function: object) -> bool:
    try:
        is_plain = isinstance(function, FunctionType) and _field_path(_find_definition(function))
    except _NoSource:
        return False
    return bool(is_plain) or isinstance(function, Field)


def remember_steps(rows: _native.Rows, store: Store | str, steps: object, depends_on_steps: bool) -> None:
    """Has commits record the steps before an aggregate."""
    text = fingerprint(steps)
    _native.name_steps(rows, text, depends_on_steps, as_store(store).accept_steps in (text, "any"))


def remember_store_steps(topology: _native.Topology, store: Store | str, steps: object,
                         depends_on_steps: bool = True) -> None:
    """The same for any store. A foreign-key join without a named store still stores its subscriptions."""
    text = fingerprint(steps)
    _native.name_store_steps(topology, as_store(store).name, text, depends_on_steps,
                             as_store(store).accept_steps in (text, "any"))
