"""New versions of a program: changed steps, added joins and added partitions."""

import json
import operator
import re
import zlib
from datetime import timedelta

import moldau.streams as ms
from cluster_case import ClusterCase
from testbed.waiting import wait_until

KEYS = [f"k{n}" for n in range(12)]


class NewVersions(ClusterCase):
    def application(self, build):
        flow = ms.Builder()
        flow.use_watermarks(timedelta(milliseconds=200))
        build(flow).to_stream().to(self.output, value=ms.JSON)
        return ms.Application(flow, self.name, self.cluster.bootstrap_servers, state_dir=self.folder)

    def send(self, topic, value, partitions=1):
        """Sends a record for each key, where librdkafka's default partitioner puts it."""
        for number in range(partitions):
            lines = [f"{key}={json.dumps(value)}\n" for key in KEYS if zlib.crc32(key.encode()) % partitions == number]
            self.tool("produce", topic, "-K", "=", "-p", str(number), stdin="".join(lines))

    def results(self):
        lines = self.tool("-X", "isolation.level=read_committed", "consume", self.output, "-e", "-f", "%k %s\\n")
        return {key: json.loads(value) for key, value in map(str.split, lines.splitlines())}

    def run_until(self, build, expected):
        with self.application(build) as app:
            wait_until(f"the results are {expected}", lambda: app.wait(timedelta(0)) or self.results() == expected)
            self.assertEqual({key: app.store("s").find(key) for key in expected}, expected)

    def refusal(self, build, text="steps before store s have changed"):
        with self.assertRaisesRegex(ms.StreamsError, text) as raised:
            self.application(build).start().close()
        return str(raised.exception)

    def summing(self, factor, store="s", change=lambda rows: rows):
        return lambda flow: change(flow.table(self.input, "t")).group_by(lambda n: ("all", n * factor)).sum(store=store)

    def test_changed_steps_before_a_tables_aggregate_are_refused_and_the_reset_gives_right_totals(self):
        self.send(self.input, 1)
        self.run_until(self.summing(1), {"all": 12})
        self.refusal(self.summing(1, change=lambda rows: rows.filter(lambda n: n > 5)))
        self.tool(*re.search("`moldau (.*?)`", self.refusal(self.summing(100)))[1].split())
        self.send(self.input, 2)
        self.run_until(self.summing(100), {"all": 2400})

    def test_an_accepted_change_goes_on_but_the_next_one_is_refused(self):
        self.send(self.input, 1)
        self.run_until(self.summing(1), {"all": 12})
        positive = {"change": lambda rows: rows.filter(lambda n: n > 0)}
        store = eval(re.search(r"ms\.Store\(.*\)", self.refusal(self.summing(1, **positive)))[0])
        self.send(self.input, 2)
        self.run_until(self.summing(1, store, **positive), {"all": 24})
        self.refusal(self.summing(2, store, **positive))

    def test_another_key_field_before_a_streams_state_is_refused(self):
        def counting(stream):
            return stream.map_with_state(0, lambda n, _: (n + 1, n + 1), "s").to_table("t")

        def keyed(step, field):
            return lambda flow: step(flow.stream(self.input).select_key(ms.field(field)))

        self.tool("produce", self.input, stdin='{"user": "a", "shop": "b", "n": 2}\n')
        for number, step in enumerate([counting, lambda stream: stream.map_values(ms.field("n")).to_table("s")]):
            self.name += str(number)
            self.run_until(keyed(step, "user"), {"a": number + 1})
            self.refusal(keyed(step, "shop"))

    def follow(self, advice, command):
        self.tool(*re.search(f"`moldau ({command} .*?)`", advice)[1].split())

    def test_a_tables_other_topic_is_refused_until_a_reset_or_until_it_is_accepted(self):
        def totalling(topic):
            return lambda flow: flow.table(topic).group_by(lambda n: ("all", n), name="g").sum(store="s")

        second, third = self.topic("second"), self.topic("third")
        self.send(self.input, 1)
        self.tool("produce", second, "-K", "=", stdin="k0=5\n")
        self.run_until(totalling(self.input), {"all": 12})
        self.follow(self.refusal(totalling(second), f"another topic than {second}"), "streams reset")
        self.run_until(totalling(second), {"all": 5})
        self.refusal(totalling(third), f"another topic than {third}")

    def copying(self, topic):
        return lambda flow: flow.table(topic, "s")

    def test_a_tables_other_topic_can_be_accepted(self):
        second = self.topic("second")
        self.send(self.input, 1)
        self.run_until(self.copying(self.input), dict.fromkeys(KEYS, 1))
        self.follow(self.refusal(self.copying(second), "store s has the rows of another topic"), "group reset")
        for value in (2, 3):
            self.send(second, value)
            self.run_until(self.copying(second), dict.fromkeys(KEYS, value))
        self.refusal(self.copying(self.input), "store s has the rows of another topic")

    def test_a_joined_tables_recreated_topic_is_refused_but_the_stream_may_change_its_topic(self):
        def joining(source):
            return lambda flow: flow.stream(source).left_join(flow.table(rows, "t"), lambda _, n: n or 0).to_table("s")

        rows, second = self.topic("rows"), self.topic("second")
        for value, source in enumerate([self.input, second], 1):
            self.send(rows, value)
            self.send(source, 0)
            self.run_until(joining(source), dict.fromkeys(KEYS, value))
        self.tool("topic", "delete", rows)
        self.topic("rows")
        self.tool("produce", rows, "-K", "=", stdin="k0=5\n")
        self.follow(self.refusal(joining(second), "store t .* deleted and created again"), "streams reset")
        self.run_until(joining(second), {**dict.fromkeys(KEYS, 0), "k0": 5})

    def test_a_global_table_is_loaded_again_from_its_other_topic(self):
        def joining(topic):
            return lambda flow: flow.stream(self.input).left_join(flow.global_table(topic, "g"), lambda _, n: n or 0,
                                                                  on=lambda key, _: key).to_table("s")

        first, second = self.topic("first"), self.topic("second")
        self.send(first, 1)
        self.tool("produce", second, "-K", "=", stdin="k0=5\n")
        for topic, expected in [(first, dict.fromkeys(KEYS, 1)), (second, {**dict.fromkeys(KEYS, 0), "k0": 5})]:
            self.send(self.input, 0)
            self.run_until(joining(topic), expected)

    def test_changed_steps_before_a_stored_table_are_refused_until_they_are_accepted(self):
        self.send(self.input, 1)
        for number, step in enumerate([
                lambda rows, n, store: rows.map_values(lambda row: row * n, store),
                lambda rows, n, store: rows.filter(lambda row: row <= n, store),
                lambda rows, n, store: rows.join(rows, lambda row, _: row * n, store),
                lambda rows, n, store: rows.join(rows, max, store, on=lambda _: f"k{n}"),
                lambda rows, n, store: rows.to_stream().map_values(lambda row: row * n).to_table(store)]):
            with self.subTest(number):
                self.name += "x"
                self.output = self.topic("out")
                self.run_until(lambda flow: step(flow.table(self.input, "t"), 1, "s"), dict.fromkeys(KEYS, 1))
                advice = self.refusal(lambda flow: step(flow.table(self.input, "t"), 2, "s"))
                store = eval(re.search(r"ms\.Store\(.*\)", advice)[0])
                self.application(lambda flow: step(flow.table(self.input, "t"), 2, store)).start().close()

    def test_a_new_foreign_key_join_lacks_nothing_and_without_a_name_it_still_refuses_another_key(self):
        def joining(field, store=""):
            return lambda flow: flow.table(orders, "o").join(flow.table(self.input, "s"), lambda _, n: n, store,
                                                             on=ms.field(field)).map_values(operator.neg, "m")

        orders = self.topic("orders")
        self.send(self.input, 1)
        self.send(orders, {"a": "k0", "b": "k1"})
        self.run_until(self.copying(self.input), dict.fromkeys(KEYS, 1))
        with self.assertNoLogs("moldau.streams", "WARNING"), self.application(joining("a")):
            wait_until("the orders are joined", lambda: self.results() == dict.fromkeys(KEYS, -1))
        advice = self.refusal(joining("b"), "give the foreign-key join")
        self.refusal(joining("b", eval(re.search(r"ms\.Store\(.*\)", advice)[0])), "steps before store m have changed")

    def test_a_stream_may_change_its_filter_but_not_its_grouping_field(self):
        def counting(choose, least):
            return lambda flow: flow.stream(self.input).filter(ms.field("n") > least).group_by(choose).count("s")

        self.send(self.input, {"shop": "a", "city": "b", "n": 5})
        self.run_until(counting(lambda order: order["shop"], 0), {"a": 12})
        self.refusal(counting(ms.field("city"), 0))
        self.send(self.input, {"shop": "a", "city": "b", "n": 5})
        self.run_until(counting(ms.field("shop"), 1), {"a": 24})

    def test_added_joins_keep_the_partitions_and_the_partitioner_of_a_store(self):
        def counting(*tables):
            def build(flow):
                records = flow.stream(source)
                for table in tables:
                    records = records.join(flow.table(table, table), lambda value, _: value)
                return records.group_by_key().count("s")
            return build

        source, narrow, wide = self.topic("source", 3), self.topic("narrow", 2), self.topic("wide", 4)
        self.send(narrow, 0, 2)
        self.send(wide, 0, 4)
        for count, tables in enumerate([(), (narrow,), (narrow, wide)], 1):
            self.send(source, 1, 3)
            self.run_until(counting(*tables), dict.fromkeys(KEYS, count))

    def test_a_join_is_added_beside_windows_after_a_repartition_or_behind_an_earlier_join(self):
        def counting(join):
            def build(flow):
                records = flow.stream(source)
                windows = ms.tumbling(timedelta(days=36_500), grace=timedelta(0))
                counts = join(flow, records).group_by_key().windowed(windows).count("w")
                return counts.to_stream().map(lambda window, count: (window.key, count)).to_table("s")
            return build

        def beside(flow, records):
            rows = flow.stream(narrow).repartition("rows").to_table("t")
            records.repartition("records").join(rows, max).for_each(str)
            return records

        def one(flow, records):
            return records.join(flow.table(narrow, "t"), max)

        source, narrow, wide = self.topic("source", 3), self.topic("narrow", 2), self.topic("wide", 4)
        self.send(narrow, 0, 2)
        self.send(wide, 0, 4)
        self.send(source, 1, 3)
        self.run_until(counting(lambda _, records: records), dict.fromkeys(KEYS, 1))
        self.send(source, 1, 3)
        self.run_until(counting(beside), dict.fromkeys(KEYS, 2))

        self.name += "-joined"
        self.output = self.topic("out")
        self.run_until(counting(one), dict.fromkeys(KEYS, 2))
        self.send(source, 1, 3)
        self.run_until(counting(lambda flow, records: one(flow, records).join(flow.table(wide, "u"), max)),
                       dict.fromkeys(KEYS, 3))

    def test_a_table_that_was_already_read_can_be_joined(self):
        source, rows = self.topic("source", 3), self.topic("rows", 2)
        self.send(rows, 5, 2)
        self.run_until(lambda flow: flow.table(rows, "t").group_by(lambda key, n: (key, n)).sum(store="s"),
                       dict.fromkeys(KEYS, 5))
        self.send(source, 2, 3)
        with self.application(lambda flow: flow.stream(source).join(flow.table(rows, "t"), operator.mul).to_table("u")):
            wait_until("the records are joined", lambda: self.results() == dict.fromkeys(KEYS, 10))

    def test_state_is_kept_after_partitions_were_added(self):
        source = self.topic("source", 2)
        self.send(source, 1, 2)
        self.run_until(lambda flow: flow.stream(source).group_by_key().count("s"), dict.fromkeys(KEYS, 1))
        self.tool("topic", "alter", source, "--partitions", "5")
        for count in (2, 3):
            self.send(source, 1, 5)
            self.run_until(lambda flow: flow.stream(source).repartition("in", partitions=2).group_by_key().count("s"),
                           dict.fromkeys(KEYS, count))

    def count_two_topics(self, read):
        one, other = self.topic("one", 3), self.topic("other", 2)
        self.send(one, 1, 3)
        self.send(other, 1, 2)
        self.run_until(lambda flow: read(flow, one, other).group_by_key().count("s"), dict.fromkeys(KEYS, 2))

    def test_merged_topics_are_counted_together(self):
        self.count_two_topics(lambda flow, one, other: flow.stream(one).merge(flow.stream(other)))

    def test_a_stream_of_two_topics_is_counted_together(self):
        self.count_two_topics(lambda flow, one, other: flow.stream([one, other]))
