import base64
import json
import os
import re
import subprocess
import unittest

from testbed.cases import WithBroker, with_moldau_only
from testbed.waiting import wait_until


class Records(WithBroker):
    def topic(self, partitions=1):
        name = self.id().rsplit(".", 1)[1].replace("test_", "")
        self.ok("topic", "create", name, "-p", partitions)
        return name

    def test_lines_come_back_in_order(self):
        topic = self.topic()
        lines = [f"line {n}" for n in range(5000)]
        self.ok("produce", topic, stdin="\n".join(lines) + "\n")
        self.assertEqual(self.ok("consume", topic, "-e").lines, lines)

    def test_every_codec(self):
        topic = self.topic()
        for codec in ("none", "gzip", "snappy", "lz4", "zstd"):
            self.ok("produce", topic, "-z", codec, stdin=f"{codec} " * 50 + "\n")
        self.assertEqual([line.split()[0] for line in self.ok("consume", topic, "-e").lines],
                         ["none", "gzip", "snappy", "lz4", "zstd"])

    def test_keys_headers_and_formats(self):
        topic = self.topic()
        self.ok("produce", topic, "-K", ":", "-H", "a=1", "-H", "b=2", stdin="key:value\nnone\n")
        self.assertEqual(self.ok("consume", topic, "-e", "-f", "%t/%p/%o/%k/%s/%h/%S/%K%%\\n").lines,
                         [f"{topic}/0/0/key/value/a=1,b=2/5/3%", f"{topic}/0/1//none/a=1,b=2/4/-1%"])

    def test_keys_go_where_java_puts_them(self):
        topic = self.topic(10)
        self.ok("produce", topic, "-K", ":", stdin="21:x\nfoobar:x\na-little-bit-longer-string:x\n")
        found = {r["key"]: r["partition"] for r in map(json.loads, self.ok("consume", topic, "-e", "--json").lines)}
        # Java's Utils.murmur2 gives -973932308, -790332482, -1486304829.
        self.assertEqual(found, {key: (value & 0x7fffffff) % 10 for key, value in
                                 (("21", -973932308), ("foobar", -790332482),
                                  ("a-little-bit-longer-string", -1486304829))})

    def test_key_of_records_without_one_and_nulls(self):
        topic = self.topic()
        self.ok("produce", topic, "-K", ":", "-k", "given", stdin="own:a\nb\n:c\n")
        self.ok("produce", topic, "-K", ":", "-Z", stdin="gone:\n:d\n")
        self.assertEqual([(r["key"], r["value"]) for r in map(json.loads, self.ok("consume", topic, "-e", "--json").lines)],
                         [("own", "a"), ("given", "b"), ("", "c"), ("gone", None), (None, "d")])

    def test_json_round_trip(self):
        source, target = self.topic(), "json_round_trip_copy"
        self.ok("topic", "create", target, "-p", 1)
        self.ok("produce", source, "--json", stdin='{"key":"k","value":"v","headers":[["h","x"],["h",null]],'
                '"timestamp":1700000000000}\n{"value":{"n":1}}\n{"key":"gone","value":null}\n')
        dump = self.ok("consume", source, "-e", "--json").out
        records = [json.loads(line) for line in dump.splitlines()]
        self.assertEqual([(r["key"], r["value"]) for r in records],
                         [("k", "v"), (None, '{"n":1}'), ("gone", None)])
        self.assertEqual(records[0]["headers"], [["h", "x"], ["h", None]])
        self.assertEqual(records[0]["timestamp"], 1700000000000)
        self.ok("produce", target, "--json", stdin=dump)
        again = [json.loads(line) for line in self.ok("consume", target, "-e", "--json").lines]
        self.assertEqual([(r["key"], r["value"], r["timestamp"]) for r in again],
                         [(r["key"], r["value"], r["timestamp"]) for r in records])

    def test_a_copy_into_another_number_of_partitions_places_records_by_their_keys(self):
        def places(topic):
            return sorted(self.ok("consume", topic, "-e", "-f", "%k %p\\n").lines)

        keyed = "".join(f"k{number}:v\n" for number in range(20))
        self.ok("topic", "create", "three", "three-copy", "-p", 3)
        self.ok("produce", "three", "-K", ":", "-p", 2, stdin=keyed)
        dump = self.ok("consume", "three", "-e", "--json").out
        self.assertIn("--partition-by key", self.ok("produce", "three-copy", "--json", stdin=dump).err)
        self.assertEqual(places("three-copy"), places("three"))
        for count in (2, 5):
            self.ok("topic", "create", f"copy-{count}", f"direct-{count}", "-p", count)
            self.ok("produce", f"copy-{count}", "--json", stdin=dump)
            self.ok("produce", f"direct-{count}", "-K", ":", stdin=keyed)
            self.assertEqual(places(f"copy-{count}"), places(f"direct-{count}"))
        self.ok("topic", "create", "kept", "-p", 5)
        self.ok("produce", "kept", "--json", "--partition-by", "input", stdin=dump)
        self.assertEqual(places("kept"), places("three"))
        foreign = dump.replace('"three"', '"of-another-cluster"')
        self.assertIn("--partition-by key", self.fails(2, "produce", "copy-2", "--json", stdin=foreign).err)
        self.ok("produce", "copy-2", "--json", "--partition-by", "key", stdin=foreign)
        self.assertEqual(places("copy-2"), sorted(places("direct-2") * 2))

    def test_a_record_beyond_the_retention_is_refused_with_a_remedy_that_works(self):
        topic, record = "daily", '{"value":"v","timestamp":1000}'
        self.ok("topic", "create", topic, "-c", "retention.ms=86400000")
        advice = self.fails(1, "produce", topic, "--json", stdin=record).err.split("run 'moldau ")[1].split("'")[0]
        self.assertEqual(self.ok("consume", topic, "-e").lines, [])
        self.ok(*advice.split())
        wait_until("the broker has the new retention", lambda: self.tool("produce", topic, "--json", stdin=record).code == 0)
        self.assertEqual(self.ok("consume", topic, "-e").lines, ["v"])

    @with_moldau_only
    def test_huge_input_is_refused_without_being_read_whole(self):
        huge = self.folder / "huge"
        with huge.open("wb") as file:
            file.truncate(1 << 34)
        for words, limit in ((("produce", "huge", huge), "a line is larger than the limit of 128 MiB"),
                             (("produce", "huge", "--whole", huge), "it is larger than the limit of 128 MiB"),
                             (("sql", "-f", huge), "it is larger than the limit of 16 MiB"),
                             (("sql", "-f", "/dev/zero"), "it is larger than the limit of 16 MiB")):
            self.assertIn(limit, self.fails(1, *words).err)

    def test_json_keeps_bytes_that_are_no_text(self):
        source, target = self.topic(), "json_bytes_copy"
        self.ok("topic", "create", target, "-p", 1)
        content = bytes(range(256)) + b"odd"
        path = self.folder / "bytes"
        path.write_bytes(content)
        self.ok("produce", source, path, "--whole")
        self.ok("produce", source, "--json",
                stdin='{"key":{"base64":"/w=="},"value":{"base64":"no","n":1},"headers":[["h",{"base64":"gIE="}]]}\n')
        dump = self.ok("consume", source, "-e", "--json").out
        first, second = map(json.loads, dump.splitlines())
        self.assertEqual(first["value"], {"base64": base64.b64encode(content).decode()})
        self.assertEqual((second["key"], second["value"], second["headers"]),
                         ({"base64": "/w=="}, '{"base64":"no","n":1}', [["h", {"base64": "gIE="}]]))
        self.ok("produce", target, "--json", stdin=dump)
        copied = subprocess.run([os.environ["MOLDAU_BIN"], "-b", self.broker.bootstrap, "consume", target, "-c", "1",
                                 "-f", "%s"], capture_output=True, timeout=60)
        self.assertEqual(copied.stdout, content)
        self.assertIn("base64", self.fails(2, "produce", target, "--json", stdin='{"value":{"base64":"?"}}\n').err)

    def test_json_partition_that_does_not_fit_is_refused(self):
        topic = self.topic()
        for partition in (1 << 32, -1, "0"):
            with self.subTest(partition):
                record = json.dumps({"value": "x", "partition": partition})
                self.assertIn("partition", self.fails(2, "produce", topic, "--json", stdin=record).err)
        self.assertEqual(self.ok("consume", topic, "-e").lines, [])

    def test_header_in_brackets_keeps_its_text(self):
        topic = self.topic()
        self.ok("produce", topic, "-H", "[x=1,y=2]", stdin="a\n")
        self.assertEqual(json.loads(self.ok("consume", topic, "-e", "--json").out)["headers"], [["[x", "1,y=2]"]])

    def test_codec_of_the_flag_wins(self):
        topic = self.topic()
        self.ok("produce", topic, "-z", "zstd", "-X", "compression.type=gzip", stdin="a " * 100 + "\n")
        batch, = self.ok("--output", "json", "log", "dump", self.broker.data / f"{topic}-0").lines
        self.assertEqual(json.loads(batch)["codec"], "zstd")

    def test_standard_input_as_one_record(self):
        topic = self.topic()
        self.ok("produce", topic, "-", "--whole", stdin="a\nb")
        self.ok("produce", topic, "--whole", stdin="c\n")
        values = [json.loads(line)["value"] for line in self.ok("consume", topic, "-e", "--json").lines]
        self.assertEqual(values, ["a\nb", "c\n"])

    def test_closed_standard_input_is_an_empty_one(self):
        done = subprocess.run(["bash", "-c", '"$0" "$@" <&-', os.environ["MOLDAU_BIN"], "-b", self.broker.bootstrap,
                               "produce", self.topic()], capture_output=True, text=True, timeout=60)
        self.assertEqual((done.returncode, done.stderr), (0, ""))

    def test_files_of_windows_hold_the_same_lines(self):
        topic = self.topic()
        path = self.folder / "windows"
        path.write_bytes(b"\xef\xbb\xbfone\r\ntwo\r\n\r\nlast")
        self.ok("produce", topic, path)
        self.ok("produce", topic, path, "--raw")
        self.ok("produce", topic, path, "--whole")
        values = [json.loads(line)["value"] for line in self.ok("consume", topic, "-e", "--json").lines]
        self.assertEqual(values, ["one", "two", "", "last", "\ufeffone\r", "two\r", "\r", "last",
                                  "\ufeffone\r\ntwo\r\n\r\nlast"])

    def test_files_whole_and_by_delimiter(self):
        topic = self.topic()
        path = self.folder / "input"
        path.write_text("a,b\nc")
        self.ok("produce", topic, path, "--whole")
        self.ok("produce", topic, path, "-D", ",")
        values = [json.loads(line)["value"] for line in self.ok("consume", topic, "-e", "--json").lines]
        self.assertEqual(values, ["a,b\nc", "a", "b\nc"])

    def test_beginnings(self):
        topic = self.topic()
        self.ok("produce", topic, "--json", stdin="".join(
            json.dumps({"value": str(n), "timestamp": 1700000000000 + n * 1000}) + "\n" for n in range(10)))
        for begin, expected in (("beginning", 10), ("7", 3), ("-4", 4), ("@1700000006000", 4), ("end", 0),
                                ("@2023-11-14T22:13:28Z", 2)):
            with self.subTest(begin):
                self.assertEqual(len(self.ok("consume", topic, "-e", "-o", begin).lines), expected)

    def test_an_offset_outside_begins_at_the_nearest(self):
        topic = self.topic()
        self.ok("produce", topic, stdin="a\nb\nc\n")
        self.ok("topic", "delete-records", topic, "0:2")
        for begin, lines, place in ((0, ["c"], 2), (99, [], 3)):
            with self.subTest(begin):
                done = self.ok("consume", topic, "-e", "-p", 0, "-o", begin)
                self.assertEqual(done.lines, lines)
                self.assertEqual(done.err, f"moldau: offset {begin} isn't there: reading partition 0 of '{topic}' from "
                                           f"{place}\n")
        self.assertEqual(self.ok("consume", topic, "-e", "-p", 0, "-o", 3).err, "")

    def test_properties_that_flags_decide_are_refused(self):
        for flag, words in (("-g", ("-X", "group.id=g")), ("-o", ("-X", "auto.offset.reset=latest")),
                            ("-o", ("-X", "auto.offset.reset=latest", "-g", "g", "-o", "beginning"))):
            with self.subTest(words):
                self.assertIn("use " + flag, self.fails(2, "consume", "any", *words).err)

    def test_count_stops(self):
        topic = self.topic()
        self.ok("produce", topic, stdin="a\nb\nc\n")
        self.assertEqual(self.ok("consume", topic, "-c", 2).lines, ["a", "b"])

    def test_partition_by_hand(self):
        topic = self.topic(3)
        self.ok("produce", topic, "-p", 2, stdin="x\ny\n")
        self.assertEqual(self.ok("consume", topic, "-e", "-p", 2, "-f", "%p %s\\n").lines, ["2 x", "2 y"])
        self.assertEqual(self.ok("consume", topic, "-e", "-p", 0).lines, [])
        self.assertIn("has no partition 7: the last is", self.fails(1, "produce", topic, "-p", 7, stdin="x\n").err)

    def test_acknowledgements(self):
        topic = self.topic()
        for acks in ("all", "1", "0"):
            self.ok("produce", topic, "--acks", acks, stdin=acks + "\n")
        self.assertEqual(sorted(self.ok("consume", topic, "-c", 3).lines), ["0", "1", "all"])

    def test_record_too_large(self):
        topic = self.topic()
        done = self.fails(1, "produce", topic, stdin="a\n" + "x" * 2_000_000 + "\nb\n")
        self.assertRegex(done.err, "line 2: .*max.request.size")
        self.assertIn("stopped at standard input, line 2: 1 record was delivered", done.err)
        self.assertEqual(self.ok("consume", topic, "-e").lines, ["a"])

    def test_json_as_people_save_it(self):
        records = [{"value": "a", "key": "k"}, {"value": {"deep": [1, {"x": None}]}}, {"value": "[c"}]
        lines = [json.dumps(record) for record in records]
        for name, text in (("blank lines", "\n  \n" + "\n\t\n".join(lines) + "\n   \n"),
                           ("windows", "\ufeff" + "\r\n".join(lines) + "\r\n\r\n"),
                           ("array", json.dumps(records)), ("pretty array", json.dumps(records, indent=2) + "\n"),
                           ("pretty objects", "\n".join(json.dumps(record, indent=2) for record in records)),
                           ("empty array", " [ ] ")):
            with self.subTest(name):
                topic = "json_saved_" + name.replace(" ", "_")
                self.ok("topic", "create", topic, "-p", 1)
                self.ok("produce", topic, "--json", stdin=text)
                read = [json.loads(line) for line in self.ok("consume", topic, "-e", "--json").lines]
                self.assertEqual([(r["key"], r["value"]) for r in read],
                                 [] if "empty" in name else [("k", "a"), (None, '{"deep":[1,{"x":null}]}'), (None, "[c")])

    def test_json_that_is_broken_names_the_line_where_its_value_begins(self):
        topic = self.topic()
        for text, line in (('{"value":1}\n\n{"value":2\n{"value":3}\n', 3), ('[\n{"value":1}\n{"value":2}]', 3),
                           ('[{"value":1},\n', 1), ('5\n', 1)):
            with self.subTest(text):
                self.assertIn(f"line {line}: ", self.fails(2, "produce", topic, "--json", stdin=text).err)

    def test_a_record_that_the_broker_refuses_is_named_by_its_line(self):
        topic = "refused_record"
        self.ok("topic", "create", topic, "-p", 1, "-c", "cleanup.policy=compact")
        lines = [f"k{n}:v" for n in range(1, 3001)]
        lines[1500] = "nokey"
        done = self.fails(1, "produce", topic, "-K", ":", stdin="\n".join(lines) + "\n")
        self.assertRegex(done.err, "standard input, line 1501: .*key")
        # The tool names the first undelivered line only if the refused record didn't begin its batch.
        first, = re.findall(r"were not delivered(?:; the first of them is standard input, line (\d+))?\n", done.err)
        first = first or "1501"
        there = self.ok("consume", topic, "-e", "-f", "%k\\n").lines
        self.assertEqual(there[:int(first)], [f"k{n}" for n in range(1, int(first))] + there[int(first) - 1:int(first)])
        self.assertNotIn(f"k{first}", there)

    def test_json_mistake_names_its_line(self):
        topic = self.topic()
        self.assertIn("line 2", self.fails(2, "produce", topic, "--json", stdin='{"value":"a"}\nnope\n').err)

    def test_json_that_could_be_a_tombstone_by_mistake_is_refused(self):
        topic = self.topic()
        for record, told in (('{"key":"k","Value":"x"}', "did you mean 'value'?"),
                             ('{"key":"k"}', '"value" is missing')):
            with self.subTest(record):
                self.assertIn(told, self.fails(2, "produce", topic, "--json", stdin=record).err)
        self.assertEqual(self.ok("consume", topic, "-e", "--json").lines, [])

    def test_unknown_format_letter(self):
        self.assertIn("%q", self.fails(2, "consume", "any", "-f", "%q").err)

    def test_reads_what_kcat_wrote_and_kcat_reads_ours(self):
        topic = self.topic()
        kcat = ["kcat", "-b", self.broker.bootstrap, "-t", topic]
        try:
            subprocess.run([*kcat, "-P", "-K:", "-z", "zstd"], input="k:from kcat\n", text=True, check=True, timeout=60)
        except FileNotFoundError:
            self.fail("kcat is not installed (tools/packages/test.txt)")
        self.ok("produce", topic, "-K", ":", "-z", "gzip", stdin="k:from moldau\n")
        form = "%t %p %o %k %R%s %S %K %T\\n"
        theirs = subprocess.run([*kcat, "-C", "-e", "-q", "-f", form], text=True, capture_output=True, timeout=60)
        self.assertEqual(self.ok("consume", topic, "-e", "-f", form).out, theirs.stdout)


if __name__ == "__main__":
    unittest.main()
