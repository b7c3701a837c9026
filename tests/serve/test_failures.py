"""Money moves between accounts while services, the broker and connections die. Each commit keeps the sum at zero."""

import os
import random

from serve_cases import ServeTest
from testbed.cases import KIND
from testbed.serving import Service, Subscriber
from testbed.waiting import wait_until

SEED = int(os.environ.get("MOLDAU_SERVE_SEED", "1"))


class FailureTest(ServeTest):
    def test_every_answer_is_a_whole_commit(self):
        chance, balances = random.Random(SEED), {}

        def transfer(count):
            moves = [
                {"payer": chance.randrange(3000), "payee": chance.randrange(3000), "amount": chance.randrange(1, 100)}
                for _ in range(count)
            ]
            for move in moves:
                balances[move["payer"]] = balances.get(move["payer"], 0) - move["amount"]
                balances[move["payee"]] = balances.get(move["payee"], 0) + move["amount"]
            self.produce("transfers", *moves)

        def total_of(subscriber):
            return sum(row["balance"] for row in subscriber.rows.values())

        transfer(100)
        self.create_view(
            "balances",
            "SELECT id, sum(amount)::BIGINT AS balance FROM (SELECT unnest([payer, payee]) AS id, "
            "unnest([-amount, amount]) AS amount FROM transfers) GROUP BY ALL",
        )
        # Small fetches end within commits.
        other = self.enterContext(
            Service(self.folder, self.broker.bootstrap, "--memory", 0, "-X", "max.partition.fetch.bytes=1000")
        )
        services = [self.service, other]
        subscriber = Subscriber(other, "/views/balances/events")
        self.addCleanup(subscriber.close)
        failures = ["service", "connection", "service", "connection", "nothing", "nothing"] + ["broker"] * (
            KIND == "moldau"
        )
        chance.shuffle(failures)
        for failure in failures:
            transfer(2000)
            if failure == "service":
                victim = chance.choice(services)
                victim.kill()
                victim.start()
            if failure == "broker":
                self.broker.kill()
                wait_until("the answer warns", lambda: "Moldau-Warning" in other.ask("/views/balances/rows/1").headers)
                self.assertEqual(other.rows("SELECT sum(balance) FROM balances"), [(0,)])
                self.broker.start()
            if failure in ("service", "connection"):
                subscriber.close()
                subscriber.connect(chance.choice(services))
            for service in services:
                self.assertEqual(service.rows("SELECT sum(balance) FROM balances"), [(0,)])
            self.assertEqual(dict(chance.choice(services).rows("FROM balances", wait=True)), balances)
            while {row["id"]: row["balance"] for row in subscriber.rows.values()} != balances:
                self.assertNotEqual(subscriber.next().name, "failure")
                self.assertEqual(total_of(subscriber), 0)
