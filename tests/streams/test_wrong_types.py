"""A step that gets a function of the wrong type doesn't compile, and the compiler says which step it is.

Needs MOLDAU_CXX, the compiler.
"""

import os
import subprocess
import unittest
from pathlib import Path

INCLUDE = Path(__file__).resolve().parents[2] / "include"
# By the sentence that the compiler must say.
WRONG = {
    "filter: its function must take (key, value) or (value) of this stream":
        "lines.filter([](int, int, int) { return true; });",
    "map: its function must return std::pair{key, value}; map_values keeps the key":
        "lines.map([](const std::string& line) { return line; });",
    "flat_map: its function must return a range of std::pair{key, value}; flat_map_values keeps the key":
        "lines.flat_map([](const std::string& line) { return std::vector{line}; });",
    "reduce: its function must take two values of this stream and return one":
        "lines.group_by_key().reduce([](int a, int b) { return a + b; });",
    "aggregate: its function must take (aggregate&, value) or (aggregate&, key, value) of this stream":
        "lines.group_by_key().aggregate(0, [](int& sum, double* value) { sum += *value; });",
    "aggregate: its function must take the aggregate by reference, or return the new one":
        "lines.group_by_key().aggregate(0, [](int sum, const std::string&) { ++sum; });",
    "aggregate: its function returns a number that the aggregate can't hold":
        "lines.group_by_key().aggregate(0, [](double sum, const std::string&) { return sum + 0.5; });",
    "aggregate: the aggregate needs a moldau::serde of its type":
        "lines.group_by_key().aggregate(own_type{}, [](own_type&, const std::string&) {});",
    "group_by: the new key needs a moldau::serde of its type":
        "lines.group_by([](const std::string&) { return own_type{}; });",
    "aggregate: for sessions, a second function must take (aggregate&, other aggregate) and merge them":
        "lines.group_by_key().windowed(moldau::streams::sessions(minute))"
        ".aggregate(std::int64_t{0}, [](std::int64_t&, const std::string&) {}, [](double*) {});",
    "emit_on_close: an unlimited window never closes":
        "lines.group_by_key().windowed(moldau::streams::unlimited()).emit_on_close();",
    "cogroup: all streams must have keys of the same type":
        "const auto add = [](int& sum, const std::string&) { ++sum; };"
        " lines.group_by_key().cogroup<int>(add).cogroup(numbers.group_by_key(), add);",
    "to_topic_of: its function must return the topic's name":
        "lines.to_topic_of([](const std::string&) { return 1.5; });",
    "join: both streams must have keys of the same type; select_key changes them":
        "lines.join(numbers, [](const std::string&, const std::string&) { return 1; }, moldau::streams::within(minute));",
    "join: its function must take (left, right) or (key, left, right), and a side that may be missing by pointer":
        "lines.left_join(lines, [](const std::string&, const std::string&) { return 1; },"
        " moldau::streams::within(minute));",
    "join: its function must take (value, row) or (key, value, row); for left_join the row by pointer":
        "lines.join(flow.table<std::string, int>(\"rows\"), [](const std::string&) { return 1; });",
    "join: the function that chooses the row's key must return the global table's key type":
        "lines.join(flow.global_table<std::string, std::string>(\"all\"), [](const std::string&) { return 1; },"
        " [](const std::string&, const std::string&) { return 1; });",
}
# Functions for aggregate(0L, ...) of numbers. A sentence must come once for each.
LOST_WORK = {
    "must take the aggregate by reference": [
        "[](long sum, const auto& value) { sum += value; }",
        "[](auto sum, auto value) { sum += value; }",
        "[](long sum, long value) noexcept { sum += value; }"],
    "the aggregate doesn't come last as in Java": ["[](const auto&, const auto&, auto count) { return count + 1; }"],
}
VALID = ["[](auto sum, const auto&, auto value) { return sum + value; }",
         "[](auto, const auto&, auto latest) { return latest; }",
         "[](auto sum, const auto& key, auto) { std::puts(key.c_str()); return sum + 1; }",
         "[](auto& sum, const auto&, auto value) { return sum += value; }"]


class WrongTypes(unittest.TestCase):
    def test_the_message_names_the_step(self):
        calls = "\n".join(f"void wrong_{i}() {{ {call} }}" for i, call in enumerate(WRONG.values()))
        adders = [adder for each in (*LOST_WORK.values(), VALID) for adder in each]
        calls += "".join(f"\nauto sum_{i} = amounts.aggregate(0L, {adder});" for i, adder in enumerate(adders))
        source = f"""#include "moldau/streams/builder.hpp"
struct own_type {{}};
moldau::streams::builder flow;
auto lines = flow.stream<std::string, std::string>("lines");
auto numbers = flow.stream<std::int64_t, std::string>("numbers");
auto amounts = flow.stream<std::string, long>("amounts").group_by_key();
constexpr std::chrono::minutes minute(1);
{calls}
"""
        done = subprocess.run([os.environ["MOLDAU_CXX"], "-std=c++23", "-fsyntax-only", "-x", "c++",
                               "-I", INCLUDE, "-"], input=source, text=True, capture_output=True, timeout=120)
        self.assertNotEqual(done.returncode, 0)
        missing = [sentence for sentence in WRONG if sentence not in done.stderr]
        self.assertEqual(missing, [], done.stderr[:3000])
        errors = [line for line in done.stderr.splitlines() if "error:" in line]
        for sentence, refused in LOST_WORK.items():
            expected = len(refused) + sum(sentence in each for each in WRONG)
            self.assertEqual(sum(sentence in line for line in errors), expected, sentence)
        self.assertEqual([adder for adder in VALID if adder in done.stderr], [])


if __name__ == "__main__":
    unittest.main()
