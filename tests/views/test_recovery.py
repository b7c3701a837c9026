"""Every committed result of a view equals its query over the records that it has read, whatever fails meanwhile.

MOLDAU_VIEW_FAILURES sets the number of failures, and MOLDAU_VIEW_SEED their moments.
"""

import json
import os
import shutil
import signal
import threading
from collections import Counter
from random import Random

from view_cases import ViewTest, parse, row

from testbed.process import child_processes
from testbed.waiting import wait_until

FAILURES = int(os.environ.get("MOLDAU_VIEW_FAILURES", "5"))
SEED = int(os.environ.get("MOLDAU_VIEW_SEED", "1"))
# The two counts tell how far the view has read each partition.
BALANCES = """
    SELECT account, sum(amount) AS balance, sum(1 - part) AS in_first, sum(part) AS in_second
    FROM (SELECT payee AS account, amount, _partition AS part FROM transfers
          UNION ALL SELECT payer, -amount, _partition FROM transfers) GROUP BY account"""


class Recovery(ViewTest):
    def view_process(self):
        return wait_until("the view has a process", lambda: child_processes(self.worker.pid))[0]

    def kill_view(self):
        os.kill(self.view_process(), signal.SIGKILL)

    def kill_all_and_lose_the_state(self):
        process = self.view_process()
        os.kill(self.worker.pid, signal.SIGSTOP)
        os.kill(process, signal.SIGKILL)
        self.worker.kill()
        shutil.rmtree(self.state)
        self.use(self.start_worker())
        self.configure("balances", BALANCES)

    def kill_worker(self):
        self.worker.kill()
        self.use(self.start_worker())
        self.configure("balances", BALANCES)

    def freeze_and_replace(self, next_signal=signal.SIGCONT):
        former, process = self.worker, self.view_process()
        os.kill(process, signal.SIGSTOP)
        try:
            self.use(self.start_worker())
            self.configure("balances", BALANCES)
            self.wait_for_progress()
        finally:
            os.kill(process, next_signal)
        self.assertIn("another process has taken over", self.wait_for_state("balances", "FAILED", former))
        former.stop()

    def freeze_replace_and_kill(self):
        """The former worker starts a new process, which must not take the view back."""
        self.freeze_and_replace(signal.SIGKILL)

    def write_transfers(self, done):
        random, producer = Random(SEED), self.producer(**{"enable.idempotence": True})
        while not done.wait(0.01):
            partition = random.randrange(2)
            transfer = {"payer": random.randrange(10), "payee": random.randrange(10), "amount": random.randrange(1, 100)}
            self.sent[partition].append(transfer)
            producer.produce("transfers", json.dumps(transfer), partition=partition)
        producer.flush(60)

    def count_read(self):
        return sum(one[2] + one[3] for one in self.current("balances") or []) // 2

    def wait_for_progress(self):
        wanted = sum(map(len, self.sent))
        wait_until("the view catches up", lambda: self.count_read() >= wanted, details=self.worker.log_tail)

    def committed_results(self):
        """A transaction's marker takes an offset, so the records of one commit are those without a gap."""
        messages, table = self.receive("balances"), {}
        for message, following in zip(messages, [*messages[1:], None], strict=True):
            table[parse(message.key())["account"]] = parse(message.value())
            if following is None or following.offset() > message.offset() + 1:
                yield table

    def test_a_grouped_count_survives_a_kill(self):
        self.send("clicks", [row(page="a"), row(page="b"), row(page="a")])
        self.create("pages", "SELECT page, count(*) AS n FROM clicks GROUP BY page")
        self.assertCountEqual(self.changes("pages"), [({"page": "a"}, {"page": "a", "n": 2}),
                                                      ({"page": "b"}, {"page": "b", "n": 1})])
        self.kill_view()
        self.send("clicks", [row(page="a")])
        self.expect("pages", [("a", 3), ("b", 1)])
        self.assertEqual(len(self.changes("pages")), 3)

    def test_aborted_rows_are_corrected_for_readers_of_uncommitted_records(self):
        self.send("votes", [row(option="a"), row(option="b")])
        self.create("tally", "SELECT option, count(*) AS n FROM votes GROUP BY option")
        self.pause("tally")
        crashed = self.producer(**{"transactional.id": "moldau-view-tally", "enable.idempotence": True})
        crashed.init_transactions(60)
        crashed.begin_transaction()
        for option in "ac":
            crashed.produce("tally", key=f'{{"option":"{option}"}}', value=json.dumps({"option": option, "n": 9}))
        crashed.flush(60)
        self.resume("tally")
        wait_until("the view writes again", lambda: len(self.changes("tally")) > 2)
        self.assertEqual(self.changes("tally")[2:], [({"option": "a"}, {"option": "a", "n": 1}), ({"option": "c"}, None)])

    def test_every_commit_is_right_through_failures(self):
        first = {"payer": 0, "payee": 1, "amount": 5}
        self.sent = [[first], []]
        self.send("transfers", [{"value": json.dumps(first), "partition": 0}], partitions=2)
        self.configure("balances", BALANCES)
        done, random = threading.Event(), Random(SEED)
        writer = threading.Thread(target=self.write_transfers, args=[done])
        writer.start()
        try:
            failures = [self.kill_view, self.freeze_and_replace, self.kill_all_and_lose_the_state, self.kill_worker,
                        self.freeze_replace_and_kill]
            for number in range(FAILURES):
                self.wait_for_progress()
                # A moment within the interval between commits.
                done.wait(random.random() / 10)
                failures[number % len(failures)]()
            self.wait_for_progress()
        finally:
            done.set()
            writer.join()
        self.wait_for_progress()

        balances, read, commits = Counter(), [0, 0], 0
        for table in self.committed_results():
            commits += 1
            self.assertEqual(sum(one["balance"] for one in table.values()), 0)
            for partition, column in enumerate(["in_first", "in_second"]):
                count = sum(one[column] for one in table.values()) // 2
                self.assertGreaterEqual(count, read[partition])
                for transfer in self.sent[partition][read[partition]:count]:
                    balances[transfer["payee"]] += transfer["amount"]
                    balances[transfer["payer"]] -= transfer["amount"]
                read[partition] = count
            self.assertEqual({account: one["balance"] for account, one in table.items()}, dict(balances))
        self.assertEqual(read, [len(sent) for sent in self.sent])
        self.assertGreater(commits, FAILURES)
