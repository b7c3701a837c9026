"""The linter must find each statement with co_await in which GCC evaluates something that should be skipped."""

import subprocess
import tempfile
import unittest
from pathlib import Path

from tools.lint.coroutines import FINDING, QUERY
from tools.lint.groups import translate_for_clang

# No statement should call wait().
SAFE = """\
if (no && co_await wait()) flag = true;
if (yes || !co_await wait()) flag = true;
if (yes && no && same(co_await wait())) flag = true;
if (no || (no && co_await wait())) flag = true;
flag = no && co_await wait();
const bool stored = no && co_await wait(); while (stored) break;
co_await take(no ? wait() : ready());
if (no && co_await take(wait())) flag = true;
for (int i = 0; i < 2; co_await ready()) { if (++i > 2) wait(); continue; }
""".splitlines()
UNSAFE = """\
if (no && co_await wait() && yes) flag = true;
flag = same(no ? co_await wait() : false);
while (no && co_await wait()) flag = true;
for (; no && co_await wait();) flag = true;
do flag = true; while (no && co_await wait());
flag = same(no && co_await wait());
flag |= no && co_await wait();
std::optional<bool> wrapped; wrapped = no && co_await wait();
if ((no && co_await wait()) == yes) flag = true;
co_return no && co_await wait();
if ((no && co_await wait()) || no) flag = true;
co_await take(no ? take(wait()) : ready());
if (co_await ready() || wait().await_resume()) flag = true;
do { if (++line > current + 1) { wait(); break; } continue; } while (!co_await ready());
""".splitlines()
PRELUDE = """\
#include <coroutine>
#include <cstdio>
#include <optional>
struct task {
  struct promise_type {
    task get_return_object() { return {}; }
    std::suspend_never initial_suspend() { return {}; }
    std::suspend_never final_suspend() noexcept { return {}; }
    void return_value(bool) {}
    void unhandled_exception() {}
  };
};
struct ready : std::suspend_never { bool await_resume() { return true; } };
bool flag, yes = true, no = false;
int current;
ready wait() { std::printf("%d\\n", current); return {}; }
ready take(const ready&) { return {}; }
bool same(bool value) { return value; }
"""


class SkippedAwaits(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.statements = dict(enumerate(SAFE + UNSAFE, PRELUDE.count("\n") + 1))
        functions = "".join(f"task at_{line}() {{ int line = {line}; current = line; {text} co_return true; }}\n"
                            for line, text in self.statements.items())
        calls = "".join(f"at_{line}();" for line in self.statements)
        (self.folder / "cases.cpp").write_text(f"{PRELUDE}{functions}int main() {{ {calls} }}\n")

    def output_of(self, *command):
        return subprocess.run(command, cwd=self.folder, stdout=subprocess.PIPE, text=True, check=True).stdout

    def miscompiled_by(self, compiler):
        self.output_of(compiler, "-std=c++23", "cases.cpp", "-o", "cases")
        return {self.statements[int(line)] for line in self.output_of("./cases").split()}

    def find_lines(self):
        flags = translate_for_clang("g++", ["-std=c++23"])
        found = FINDING.findall(self.output_of("clang-query-22", "-f", QUERY, "cases.cpp", "--", *flags))
        return {int(place.split(":")[1]) for place, _ in found}

    def test_the_linter_finds_exactly_the_unsafe_statements(self):
        self.assertEqual({self.statements[line] for line in self.find_lines()}, set(UNSAFE))

    def test_gcc_miscompiles_no_other_statement(self):
        self.assertLessEqual(self.miscompiled_by("g++"), set(UNSAFE))
