"""The installed shared libraries export exactly what the installed headers declare. Needs MOLDAU_BUILD."""

import json
import os
import re
import subprocess
import tempfile
import unittest
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

Node = dict[str, Any]

LIBRARIES = ("client", "testing", "streams", "schema")
# Namespaces below `moldau`. Everything else belongs to the client's library.
LIBRARY_OF_NAMESPACE = {"testing": "testing", "streams": "streams", "streams_testing": "streams", "schema": "schema"}
# No library stands behind these namespaces, so their classes need no MOLDAU_API.
HEADER_ONLY = ("moldau::connect::", "moldau::adapters::")
# The simulator destroys the client's coroutines, so a process must have one list of them.
SHARED_FRAME_LIST = "moldau::rt::detached_frames::current()"
SYMBOL_VERSION = "MOLDAU_3"

FUNCTIONS = {"FunctionDecl", "CXXMethodDecl", "CXXConstructorDecl", "CXXDestructorDecl", "CXXConversionDecl"}
CLASSES = {"CXXRecordDecl", "ClassTemplateSpecializationDecl"}
BODIES = {"CompoundStmt", "CXXTryStmt", "CoroutineBodyStmt"}
NEEDS_NO_SYMBOL = ("isImplicit", "explicitlyDefaulted", "explicitlyDeleted", "pure")
CLASS_SYMBOLS = ("vtable for ", "typeinfo for ", "typeinfo name for ")


def run(*words: str | Path, stdin: str = "") -> str:
    done = subprocess.run(words, input=stdin, text=True, capture_output=True, timeout=600, check=False)
    if done.returncode != 0:
        raise AssertionError(f"{' '.join(map(str, words))}: exit code {done.returncode}\n{done.stderr}")
    return done.stdout


def demangle(symbols: list[str]) -> list[str]:
    return run("c++filt", stdin="\n".join(symbols)).splitlines()


def library_of(name: str) -> str:
    """The library that owns a demangled symbol."""
    namespace = re.search(r"moldau::(\w+)", name)
    return LIBRARY_OF_NAMESPACE.get(namespace[1] if namespace else "", "client")


def parse_headers(include: Path) -> Iterator[Node]:
    """Clang's syntax tree of each block of our namespaces, in all headers below `include`."""
    source = "".join(f"#include <{header.relative_to(include)}>\n" for header in sorted(include.rglob("*.hpp")))
    dump = ("-Xclang", "-ast-dump=json", "-Xclang", "-ast-dump-filter=moldau")
    gcc = Path(run("g++", "-print-libgcc-file-name").strip()).parent
    text = run("clang++-22", f"--gcc-install-dir={gcc}", "-std=c++23", "-fsyntax-only", *dump, f"-I{include}",
               "-x", "c++", "-", stdin=source)
    decoder = json.JSONDecoder()
    start = text.find("{")
    while start >= 0:
        node, end = decoder.raw_decode(text, start)
        yield node
        start = text.find("{", end)


def child_kinds(node: Node) -> set[str]:
    return {child.get("kind", "") for child in node.get("inner", [])}


@dataclass
class Declarations:
    """The declarations outside of templates. A template is compiled into the program that uses it."""

    declared: set[str] = field(default_factory=set)
    defined: set[str] = field(default_factory=set)
    # Each class with virtual functions, and the mangled names of those functions.
    virtual_functions: dict[str, set[str]] = field(default_factory=dict)
    visible_classes: set[str] = field(default_factory=set)

    def add(self, node: Node, scope: str = "") -> None:
        kind = node.get("kind")
        if kind in FUNCTIONS and "mangledName" in node:
            is_defined = any(node.get(flag) for flag in NEEDS_NO_SYMBOL) or bool(child_kinds(node) & BODIES)
            (self.defined if is_defined else self.declared).add(node["mangledName"])
            if node.get("virtual") or child_kinds(node) & {"OverrideAttr", "FinalAttr"}:
                self.virtual_functions[scope].add(node["mangledName"])
        elif kind == "VarDecl" and "mangledName" in node:
            is_defined = node.get("inline") or node.get("constexpr") or "storageClass" not in node
            (self.defined if is_defined else self.declared).add(node["mangledName"])
        elif kind in CLASSES or kind in ("NamespaceDecl", "FriendDecl", "LinkageSpecDecl"):
            if "name" in node:
                scope = f"{scope}::{node['name']}" if scope else node["name"]
            if node.get("definitionData", {}).get("isPolymorphic"):
                self.virtual_functions[scope] = set()
                if "VisibilityAttr" in child_kinds(node):
                    self.visible_classes.add(scope)
            for child in node.get("inner", []):
                self.add(child, scope)

    def required(self) -> set[str]:
        """The demangled symbols that a program expects from the libraries."""
        undefined = self.declared - self.defined
        # The vtable of a class with a key function is emitted only where that function is defined.
        keyed = [name for name, functions in self.virtual_functions.items() if functions & undefined]
        return {*demangle(sorted(undefined)), *(kind + name for name in keyed for kind in CLASS_SYMBOLS)}

    def optional(self) -> set[str]:
        """Symbols that a library has only if it uses the class; a program makes its own copy."""
        return {kind + name for name in self.virtual_functions for kind in CLASS_SYMBOLS}


def dynamic_symbols(library: Path, which: str) -> dict[str, str]:
    """Each demangled name with its version. The variants of a constructor or destructor have one name."""
    lines = run("nm", "--dynamic", "--format=just-symbols", which, library).splitlines()
    symbols = [line.partition("@") for line in lines if line.partition("@")[0] != SYMBOL_VERSION]
    names = demangle([symbol for symbol, _, _ in symbols])
    return {name: version.lstrip("@") for name, (_, _, version) in zip(names, symbols, strict=True)}


class Exports(unittest.TestCase):
    maxDiff = None
    headers: Declarations
    required: set[str]
    exported: dict[str, dict[str, str]]
    imported: dict[str, dict[str, str]]

    @classmethod
    def setUpClass(cls) -> None:
        with tempfile.TemporaryDirectory(prefix="moldau-exports-") as prefix:
            for component in (*LIBRARIES, "connect"):
                run("cmake", "--install", os.environ["MOLDAU_BUILD"], "--component", component, "--prefix", prefix)
            cls.headers = Declarations()
            for node in parse_headers(Path(prefix, "include")):
                cls.headers.add(node)
            cls.required = cls.headers.required()
            files = {name: next(Path(prefix).rglob(f"libmoldau_{name}.so")) for name in LIBRARIES}
            cls.exported = {name: dynamic_symbols(file, "--defined-only") for name, file in files.items()}
            cls.imported = {name: dynamic_symbols(file, "--undefined-only") for name, file in files.items()}

    def test_each_kind_of_declaration_is_found(self) -> None:
        for start in (
            "moldau::client::range_assignor()",
            "moldau::client::producer::producer(moldau::client::producer&&)",
            "moldau::client::producer::~producer()",
            "moldau::client::consumer::record_iterator::operator++()",
            "vtable for moldau::client::group_work",
            "typeinfo for moldau::client::io_thread",
            "moldau::streams::join_table(",
            "moldau::streams::detail::write_query_key",
            "moldau::streams_testing::topology_driver::restart()",
            "moldau::testing::simulator::run_for(",
            "moldau::schema::registry_client::make(",
        ):
            self.assertTrue(any(name.startswith(start) for name in self.required), start)

    def test_every_declaration_is_exported_by_its_library(self) -> None:
        missing = sorted(name for name in self.required if name not in self.exported[library_of(name)])
        self.assertEqual(missing, [], "these lack MOLDAU_API or a definition")

    def test_nothing_else_is_exported(self) -> None:
        public = self.required | self.headers.optional() | {SHARED_FRAME_LIST}
        for library, names in self.exported.items():
            with self.subTest(library):
                self.assertEqual(sorted(name for name in names if name not in public or library_of(name) != library), [])

    def test_classes_with_virtual_functions_are_visible(self) -> None:
        hidden = self.headers.virtual_functions.keys() - self.headers.visible_classes
        self.assertEqual(sorted(name for name in hidden if not name.startswith(HEADER_ONLY)), [], "these lack MOLDAU_API")

    def test_every_symbol_has_the_version_of_the_abi(self) -> None:
        for library, names in self.exported.items():
            self.assertEqual(set(names.values()), {SYMBOL_VERSION}, library)

    def test_the_libraries_share_one_list_of_coroutine_frames(self) -> None:
        self.assertIn(SHARED_FRAME_LIST, self.exported["client"])
        for library in ("testing", "streams"):
            self.assertIn(SHARED_FRAME_LIST, self.imported[library], library)


if __name__ == "__main__":
    unittest.main()
