"""Queries and `consume -e` get all committed records, or fail, whatever transactions are open."""

import itertools
import json
import threading

from sql_cases import SqlTest
from testbed.tool import against


class OpenTransactions(SqlTest):
    def begin(self, name, topic, *numbers):
        producer = self.producer(**{"transactional.id": name, "enable.idempotence": True, "retry.backoff.ms": 10})
        producer.init_transactions(60)
        producer.list_topics(topic, 60)
        self.write(producer, topic, *numbers)
        return producer

    def write(self, producer, topic, *numbers):
        producer.begin_transaction()
        for number in numbers:
            producer.produce(topic, json.dumps({"n": number}))
            self.assertEqual(producer.flush(60), 0)

    def test_a_transaction_that_hides_no_committed_record_is_left_out(self):
        self.send("own", ['{"n": 1}'])
        writer = self.begin("own-writer", "own", 2)
        self.begin("own-other", "own", 3).abort_transaction(60)
        self.assertEqual(self.rows("SELECT n FROM own"), [(1,)])
        done = against(self.broker, "consume", "own", "-e")
        self.assertEqual((done.code, done.lines, done.err), (0, ['{"n": 1}'], ""))
        writer.commit_transaction(60)
        self.assertEqual(self.rows("SELECT n FROM own ORDER BY n"), [(1,), (2,)])

    def test_a_hidden_commit_fails_the_query_with_a_remedy_that_works(self):
        self.send("held", ['{"n": 1}'])
        self.begin("stuck", "held", 2)
        self.begin("quick", "held", 3).commit_transaction(60)
        out, err = self.sql("--timeout", "3000", "SELECT n FROM held", code=1)
        self.assertEqual(out, "")
        self.assertIn("'stuck' hides committed records in partition 0 of 'held', from offset 1 on", err)
        self.tool(*err.split("run 'moldau ")[1].split("'")[0].split())
        self.assertEqual(self.rows("SELECT n FROM held ORDER BY n"), [(1,), (3,)])

    def test_a_topic_that_always_has_an_open_transaction_gives_every_earlier_commit(self):
        self.send("busy", ['{"n": 0}'])
        writers = [self.begin(name, "busy", -1) for name in ("busy-a", "busy-b")]
        stop = threading.Event()

        def alternate():
            for writer in itertools.cycle(writers):
                writer.commit_transaction(60)
                if stop.is_set():
                    return writers[1 - writers.index(writer)].commit_transaction(60)
                self.write(writer, "busy", -1)
                stop.wait(0.1)

        thread = threading.Thread(target=alternate)
        thread.start()
        self.addCleanup(thread.join)
        self.addCleanup(stop.set)
        plain = self.producer()
        for number in range(1, 7):
            plain.produce("busy", json.dumps({"n": number}))
            self.assertEqual(plain.flush(60), 0)
            if number % 2:
                self.assertEqual(self.rows("SELECT max(n) FROM busy"), [(number,)])
            else:
                self.assertIn(json.dumps({"n": number}), against(self.broker, "consume", "busy", "-e").lines)
