"""Each commit of each view in a chain equals its expanded query, at one position in each topic and at one clock.

These chains run in real processes. tests/view_chains has many more in one process.
MOLDAU_VIEW_CHAINS sets the number of seeded chains, and MOLDAU_VIEW_SEED the first seed.
"""

import functools
import json
import os
import signal
import threading
import time
from collections import Counter
from contextlib import suppress
from random import Random

from view_cases import ViewTest, parse, row, state_topic

from testbed.process import child_processes
from testbed.waiting import wait_until
from tests.sql.sql_cases import plain_duckdb

CHAINS = int(os.environ.get("MOLDAU_VIEW_CHAINS", "2"))
SEED = int(os.environ.get("MOLDAU_VIEW_SEED", "1"))
TIME = "to_timestamp({} / 1000)"
# Each has the columns k, v and t. All but the filter have the key k.
FILTER = "SELECT k, v, t FROM {0} WHERE v % 5 <> {n}"
TOTALS = "SELECT k, (sum(v) + {n})::BIGINT AS v, max(t) AS t FROM {0} GROUP BY k"
RECENT = ("SELECT k, (count(*) + {n})::BIGINT AS v, max(t) AS t FROM {0} "
          f"WHERE {TIME.format('t')} > now() - INTERVAL 600 MILLISECOND GROUP BY k")
SILENT = ("SELECT k, {n}::BIGINT AS v, max(t) AS t FROM {0} GROUP BY k "
          f"HAVING {TIME.format('max(t)')} < now() - INTERVAL 400 MILLISECOND")
DIFFERENCE = ("SELECT k, (sum(v) + {n})::BIGINT AS v, max(t) AS t "
              "FROM (SELECT k, v, t FROM {0} UNION ALL SELECT k, -v, t FROM {1}) GROUP BY k")
JOINED = ("SELECT k, (sum(x.v - coalesce(y.v, 0)) + {n})::BIGINT AS v, max(x.t) AS t "
          "FROM {0} x LEFT JOIN {1} y USING (k) GROUP BY k")


def now_ms():
    return int(time.time() * 1000)


class Chain:
    """Five views over two topics. The first two read the same topic, and the last joins their readers."""

    def __init__(self, seed):
        self.random = random = Random(seed)
        self.topics = {f"a{seed}": 2, f"b{seed}": 1}
        self.forms = {}
        for number in range(5):
            sources = [*self.topics, *self.forms]
            if number < 2:
                form, inputs = random.choice([FILTER, TOTALS, RECENT, SILENT]), sources[:1]
            elif number < 4:
                form = random.choice([TOTALS, SILENT, DIFFERENCE, JOINED])
                inputs = [sources[number], random.choice(sources)]
            else:
                form, inputs = random.choice([DIFFERENCE, JOINED]), sources[-2:]
            self.forms[f"v{seed}_{number}"] = (form, inputs)
        self.queries = {name: form.format(*inputs, n=1) for name, (form, inputs) in self.forms.items()}
        self.versions = [dict(self.queries)]
        # Each has a topic, a partition, an offset, its fields, and the time of its acknowledgement.
        self.records = []

    def change_query(self):
        name = self.random.choice([name for name, (form, _) in self.forms.items() if form != FILTER])
        form, inputs = self.forms[name]
        self.queries[name] = form.format(*inputs, n=2)
        self.versions.append(dict(self.queries))
        return name

    def expand(self, view, queries, cut):
        parts = []
        for topic in self.topics:
            ends = cut["read"].get(topic, [])
            condition = " OR ".join(f'(p = {partition} AND o < {end})' for partition, end in enumerate(ends)) or "false"
            parts.append(f"{topic} AS (SELECT k, v, t FROM records WHERE topic = '{topic}' AND ({condition}))")
        parts += [f"{name} AS ({query})" for name, query in queries.items()]
        return f"WITH {', '.join(parts)} FROM {view}".replace("now()", f"make_timestamptz({cut['clock_us']})")


class Chains(ViewTest):
    def write(self, chain, done, random):
        producer = self.producer()
        while True:
            for topic, partitions in chain.topics.items():
                fields = (random.randrange(6), random.randrange(100), now_ms())
                producer.produce(topic, json.dumps(dict(zip("kvt", fields, strict=True))),
                                 partition=random.randrange(partitions),
                                 on_delivery=lambda _, sent, fields=fields: chain.records.append(
                                     (sent.topic(), sent.partition(), sent.offset(), *fields, now_ms())))
            producer.flush(60)
            if done.wait(random.choice([0.005, 0.02, 0.05, 0.3])):
                return

    def cuts(self, view):
        headers = (dict(one.headers() or []) for one in self.receive(state_topic(view), 3) if one.partition() == 2)
        return [json.loads(one["moldau.commit"]) for one in headers if "moldau.commit" in one]

    def wait_until_caught_up(self, chain):
        last, wanted = list(chain.queries)[-1], now_ms()
        wait_until("the last view catches up", lambda: self.metric(last, "caught_up_timestamp_seconds") * 1000 >= wanted,
                   120, details=lambda: ({name: self.task(name) for name in chain.queries}, chain.queries,
                                         self.worker.log_tail()))

    def disturb(self, chain, how):
        if how == "pause":
            name = chain.random.choice(list(chain.queries))
            self.pause(name)
            count = len(chain.records)
            wait_until("the others get more records", lambda: len(chain.records) > count + 30)
            self.resume(name)
        elif how == "kill":
            with suppress(ProcessLookupError):
                os.kill(chain.random.choice(sorted(child_processes(self.worker.pid))), signal.SIGKILL)
        else:
            name = chain.change_query()
            self.sql(f"CREATE OR REPLACE MATERIALIZED VIEW {name} AS {chain.queries[name]}")

    def check_commits(self, chain, view, database):
        """Returns the number of commits that it has checked."""
        cuts, messages = self.cuts(view), self.receive(view)
        # A transaction's marker takes an offset. Only a kill can come between a commit and its cut.
        ends = {one.offset() + 2 for one, following in zip(messages, [*messages[1:], None], strict=True)
                if following is None or following.offset() > one.offset() + 1}
        announced = {cut["read"][view][0] for cut in cuts}
        if chain.forms[view][0] != FILTER:
            self.assertLessEqual(len(ends - announced), 2, (view, sorted(ends - announced)))
        changes = [(one.offset(), one.key() or one.offset(), parse(one.value())) for one in messages]
        answer = functools.cache(lambda query: Counter(database.execute(query).fetchall()))
        versions = list(chain.versions)
        for cut in cuts:
            rows = {key: value for offset, key, value in changes if offset < cut["read"][view][0]}
            found = Counter(tuple(one.values()) for one in rows.values() if one is not None)
            if found != answer(chain.expand(view, versions[0], cut)):
                versions.reverse()
            self.assertEqual(found, answer(chain.expand(view, versions[0], cut)), (view, cut, chain.versions))
            late = [one for one in chain.records if one[0] in cut["read"] and one[2] >= cut["read"][one[0]][one[1]]
                    and one[-1] * 1000 < cut["clock_us"]]
            self.assertEqual(late, [], f"the clock of {view} is ahead of these records: {cut}")
        return len(ends & announced)

    def run_chain(self, seed):
        chain, done = Chain(seed), threading.Event()
        for topic, partitions in chain.topics.items():
            self.send(topic, [], partitions)
        writer = threading.Thread(target=self.write, args=[chain, done, Random(seed)])
        writer.start()
        try:
            for name, query in chain.queries.items():
                self.configure(name, query)
            for how in chain.random.sample(["pause", "pause", "kill", "kill", "replace"], 5):
                self.wait_until_caught_up(chain)
                self.disturb(chain, how)
            # The records still come, so the last view can't wait for a quiet moment.
            self.wait_until_caught_up(chain)
        finally:
            done.set()
            writer.join()
        self.wait_until_caught_up(chain)
        for name in chain.queries:
            self.pause(name)
        database = plain_duckdb()
        database.execute("CREATE TABLE records (topic TEXT, p INT, o BIGINT, k BIGINT, v BIGINT, t BIGINT, sent BIGINT)")
        database.execute("INSERT INTO records VALUES " + ", ".join(map(repr, chain.records)))
        self.assertGreater(sum(self.check_commits(chain, name, database) for name in chain.queries), 5)

    def test_every_commit_equals_the_expanded_query(self):
        for seed in range(SEED, SEED + CHAINS):
            with self.subTest(seed=seed):
                try:
                    self.run_chain(seed)
                finally:
                    for name in Chain(seed).queries:
                        self.worker.ask("DELETE", f"/connectors/{name}")


class Diamonds(ViewTest):
    def test_a_clock_waits_for_a_paused_input_view(self):
        self.send("pings", [row(t=now_ms())])
        self.create("seen", "SELECT max(t) AS t FROM pings")
        self.pause("seen")
        self.send("pings", [row(t=now_ms() + 3_600_000)])
        paused_ms = now_ms()
        query = f"SELECT count(*) AS n FROM {{}} WHERE t < {paused_ms} AND now() > to_timestamp({paused_ms} / 1000 + t * 0)"
        self.create("alarm", query.format("seen"))
        self.create("witness", query.format("pings"))
        self.expect("witness", [(1,)])
        self.resume("seen")
        self.expect("seen", [(self.rows("SELECT max(t) FROM pings")[0][0],)])
        self.sql(f"CREATE OR REPLACE MATERIALIZED VIEW alarm AS {query.format('seen')}")
        self.assertEqual([value["n"] for _, value in self.changes("alarm")], [0])

    def test_a_commit_larger_than_the_memory_for_it_enters_whole(self):
        self.send("wide", [row(id=number) for number in range(1500)])
        query = "SELECT id, count(*) * {} AS n FROM wide GROUP BY id"
        self.create("narrow", query.format(1))
        # The padding exceeds a quarter of this cache, so the view must save its state in the middle of the commit.
        self.create("padded", "SELECT sum(n) AS n, count(DISTINCT repeat(id || '-' || n || ';', 300)) AS texts FROM narrow",
                    options="WITH ('view.cache.bytes' = '4194304', 'view.step.max.rows' = '1000')")
        self.create("narrow", query.format(2), "CREATE OR REPLACE")
        self.expect("padded", [(3000, 1500)])
        self.assertEqual([value["n"] for _, value in self.changes("padded")], [1500, 3000])
        self.assertIn(True, [parse(one.value())["is_partial"] for one in self.receive(state_topic("padded"), 2)
                             if one.key() == b"progress"])

    def test_a_bad_record_stops_only_the_views_that_depend_on_it(self):
        self.send("texts", [row(n="1")])
        self.create("counted", "SELECT count(*) AS n FROM texts")
        self.create("summed", "SELECT sum(n::INT) AS n FROM texts")
        self.create("mean", "SELECT max(s.n) / max(c.n) AS n FROM summed s, counted c")
        self.send("texts", [row(n="x"), row(n="5")])
        self.wait_for_state("summed", "FAILED")
        self.expect("counted", [(3,)])
        self.create("summed", "SELECT sum(n::INT) AS n FROM texts", "CREATE OR REPLACE",
                    "WITH ('errors.tolerance' = 'all')")
        self.expect("mean", [(2,)])
        # These are the means after one, two and three records.
        self.assertLessEqual({float(value["n"]) for _, value in self.changes("mean")}, {1, 0.5, 2})
