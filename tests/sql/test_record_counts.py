"""The tool and the console count neither markers nor aborted records."""

import json
import os
import subprocess
import urllib.error
import urllib.request

from sql_cases import SqlTest
from testbed.ports import free_port
from testbed.tool import run
from testbed.waiting import wait_until


class RecordCounts(SqlTest):
    def test_transactions_add_nothing_to_records_and_lag(self):
        bootstrap = self.broker.bootstrap
        self.tool("topic", "create", "paid", "-p", 1)
        producer = self.producer(**{"transactional.id": "payer", "enable.idempotence": True})
        producer.init_transactions(60)
        for end in (producer.commit_transaction, producer.abort_transaction, producer.commit_transaction):
            producer.begin_transaction()
            producer.produce("paid", b"{}")
            producer.flush(60)
            end(60)
        self.tool("group", "reset", "behind", "-t", "paid", "--to", "earliest", "--execute")
        self.tool("group", "reset", "current", "-t", "paid", "--to", 5, "--execute")
        lags = {"behind": 2, "current": 0}

        def described():
            groups = run("--output", "json", "group", "describe", *lags, bootstrap=bootstrap).json
            return {group["group"]: (group["partitions"][0]["end"], group["lag"]) for group in groups}
        wait_until("the last marker is written", lambda: described()["current"][0] == 6)
        self.assertEqual(described(), {name: (6, lag) for name, lag in lags.items()})

        address = f"127.0.0.1:{free_port()}"
        console = self.enterContext(subprocess.Popen(
            [os.environ["MOLDAU_BIN"], "console", "-b", bootstrap, "--listen", address], stdout=subprocess.PIPE))
        self.addCleanup(console.kill)
        console.stdout.readline()

        def get(route):
            try:
                with urllib.request.urlopen(f"http://{address}/api/{route}", timeout=60) as response:
                    return json.load(response)
            except urllib.error.HTTPError:
                return None
        topic = wait_until("the console has a sample", lambda: get("topic?name=paid"))
        self.assertEqual((topic["records"], {one["name"]: one["lag"] for one in topic["groups"]}), (2, lags))
        self.assertEqual(get("topic/preview?name=paid")["records"], 2)
        self.assertEqual(get("group/preview?name=behind&to=latest")["skipped"], 2)
