"""`moldau consume --where`."""

import json
import os
import subprocess
from random import Random

from confluent_kafka.serialization import MessageField, SerializationContext

import row_formats
from sql_cases import SqlTest


class Where(SqlTest):
    def test_text_is_compared_with_a_time_as_a_time(self):
        times = ["2020-01-31T05:00:00Z", "2020-01-31T07:00:00+02:00", "2020-01-31 06:30:00", "2020-01-31T06:00:00.5Z",
                 "", None]
        self.send("times", [json.dumps({"time": time, "a": {"b c": time}, "day": "01/02/03", "n": ""}) for time in times])
        for condition, expected in (
            ("time>='2020-01-31 06:00'", [2, 3]),
            ("""'2020-01-31T06:00:00Z' < a."b c" AND time < now() - INTERVAL 1 HOUR""", [2, 3]),
            ("time NOT BETWEEN '2020-01-31' AND '2020-01-31 6:10'", [2]),
            ("time < TIMESTAMP '2020-01-31 06:00:00' AND time > DATE '2020-01-01' AND time < current_date", [0, 1]),
            ("time::VARCHAR > '2020-01-31T06:00'", [1, 3]),
        ):
            with self.subTest(condition):
                found = self.rows(f"SELECT _offset FROM times WHERE {condition}")
                self.assertEqual([offset for offset, in found], expected)
                self.assertEqual(self.offsets("times", condition), expected)
        for condition, remedy in (("day < now()", "strptime"), ("n > 1", "::DECIMAL"), ("n::INTEGER > 1", "nullif")):
            self.assertIn(remedy, self.consume("times", condition).err)

    def test_compares_the_times_of_common_loggers(self):
        times = ["2020-01-31 06:00:00,123", "2020-01-31 07:00:00 +0100 CET", "2020-01-31T07:00+01:00[Europe/Paris]"]
        self.send("logged", [json.dumps({"time": time}) for time in times])
        self.assertEqual(self.offsets("logged", "time BETWEEN '2020-01-31 06:00' AND '2020-01-31 06:01'"), [0, 1, 2])

    def test_finds_the_same_records_as_a_query(self):
        for topic, encoding in (("plain", row_formats.PlainJson()), ("changes", row_formats.ChangeEvents()),
                                ("avro", row_formats.Avro(self.registry))):
            random = Random(topic)
            context = SerializationContext(topic, MessageField.VALUE, [])
            self.send(topic, [
                {"key": f"k{i % 7}", "headers": {"round": str(i % 3)}, "timestamp": 1000 * (i + 1),
                 "value": encoding.encode(row_formats.random_row(random, False), context) if i % 9 else None}
                for i in range(80)])
            for condition in ("price * 3 > 1.005 AND (PAID OR place.zip < 4) OR tags[2] LIKE '%e%' OR id IS NULL",
                              "_key < 'k3' AND _headers['round'] = '1' OR second(_timestamp) = 7 OR _value IS NULL"):
                with self.subTest(topic=topic, condition=condition):
                    expected = [offset for offset, in self.rows(f"SELECT _offset FROM topic('{topic}') WHERE {condition}")]
                    self.assertTrue(0 < len(expected) < 80)
                    self.assertEqual(self.offsets(topic, condition), expected)

    def test_missing_fields_are_null_and_numbers_are_exact(self):
        self.send("sparse", ['{"n": 0.1, "items": [{"sku": "a"}], "user": {"age": 7}}', '{"items": [], "user": {"x": 1}}',
                             '{"n": 9007199254740993, "user": {}}', '{"n": 9007199254740992, "user": null}', "text", None])
        for condition, expected in (("n * 3 = 0.3 OR n = 9007199254740993", [0, 2]), ("items[1].sku = 'a' AND n > 0", [0]),
                                    ("user IS NOT NULL AND coalesce(user.age, 0) < 5", [1, 2]),
                                    ("_value = 'text' AND _topic = 'sparse' AND current_date > DATE '2020-01-01'", [4]),
                                    ("len(list_filter(items, lambda one: one.sku = 'a')) = 0", [1])):
            with self.subTest(condition):
                self.assertEqual(self.offsets("sparse", condition), expected)
        self.assertIn('no record so far has the field "user.aeg"', self.consume("sparse", "user.aeg > 1").err)

    def test_a_failing_record_is_named_and_hides_no_other(self):
        values = [json.dumps({"n": str(i)}) for i in range(2500)]
        values[7], values[2100] = '{"n": "x"}', '{"n": '
        self.send("casts", values)
        done = self.consume("casts", "n::INTEGER % 500 = 0")
        self.assertEqual((done.code, done.lines), (1, ["0", "500", "1000", "1500", "2000"]))
        self.assertRegex(done.err, r"offset 7 in partition 0.*'x'.*\n.*offset 2100 .*\n.*failed for 2 of")

    def test_a_long_error_keeps_its_ends(self):
        self.send("huge", [json.dumps({"n": "x" * 100_000})])
        message = self.consume("huge", "n::INTEGER = 1").err
        self.assertLess(len(message), 2000)
        self.assertRegex(message, r"Conversion Error.*x \.\.\. x+' to INT32")

    def test_follows_a_topic_whose_fields_appear_later(self):
        self.send("later", ['{"a": 1}'])
        process = self.enterContext(subprocess.Popen(
            [os.environ["MOLDAU_BIN"], "consume", "later", "-c", "2", "--where",
             "(a = 1 OR b > 1.5) AND _timestamp <= now()"],
            env=self.environment, text=True, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL))
        self.addCleanup(process.kill)
        self.assertEqual(process.stdout.readline(), '{"a": 1}\n')
        self.send("later", ['{"b": 1}', '{"b": 1.75}'])
        self.assertEqual(process.communicate(timeout=60)[0], '{"b": 1.75}\n')

    def test_a_group_goes_on_behind_the_last_printed_record(self):
        self.send("grouped", [json.dumps({"n": i}) for i in range(9)])
        self.assertEqual(self.offsets("grouped", "n % 3 = 1", "-g", "g", "-o", "beginning", "-c", 2), [1, 4])
        self.assertEqual(self.offsets("grouped", "true", "-g", "g"), [5, 6, 7, 8])

    def test_a_bad_condition_is_refused_at_the_start(self):
        for condition, cause in (("n >", "syntax error"), ("uper(n) = 'A'", "upper"), ("true; SELECT 1", "exactly one"),
                                 ("n IN (FROM 'own.csv')", "subqueries"), ("count(*) > 1", "aggregates")):
            done = self.consume("absent", condition)
            self.assertEqual(done.code, 1)
            self.assertIn(cause, done.err)
