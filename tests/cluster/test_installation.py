"""A whole installation moves to a smaller cluster and back, and is then restored from a backup. Each time, every output
has each record once, and every user has the same rights."""

import collections
import contextlib
import json
import unittest

from installation import BUCKETS, USERS, Counter, Site, create_connectors, make_worker
from testbed.cases import FaultTest
from testbed.mirror import Mirror
from testbed.servers.databases import Postgres

PROBES = {"read": ("consume", "results", "-e"), "write": ("produce", "notes"),
          "reset": ("group", "reset", "reports", "-t", "results", "--to", 0, "--execute")}


class WholeInstallation(FaultTest):
    def setUp(self):
        super().setUp()
        self.cleanup = self.enterContext(contextlib.ExitStack())
        self.database = Postgres()
        self.cleanup.callback(self.database.remove)
        self.database.run("CREATE TABLE orders (id int PRIMARY KEY); CREATE TABLE records (id int);")
        self.rows = self.jobs = 0
        self.finished_jobs = []
        self.rights = {("analyst", "read"), ("analyst", "reset"), ("analyst", "write"), ("intern", "write"),
                       ("leaver", "read")}

    def install(self, site):
        site.tool("topic", "create", "records", "results", "jobs", "notes", "-p", 2, "-c", "min.insync.replicas=2")
        site.tool("topic", "create", "dlq.jobs", "-p", 1, "-c", "errors.deadletterqueue.group.enable=true")
        site.tool("config", "set", "group", "workers", "share.auto.offset.reset=earliest",
                  "errors.deadletterqueue.topic.name=dlq.jobs")
        site.allow("connect", "All", "-t", "connect-", "-g", "connect", "--transactional-id", "connect", "--prefix")
        site.allow("connect", "Read Write DescribeConfigs", "-t", "records")
        site.allow("queue", "Read", "-t", "jobs", "-g", "workers")
        site.allow("analyst", "Read", "-t", "results", "-g", "reports")
        for user in ("analyst", "intern"):
            site.allow(user, "Write", "-t", "notes")
        for user in ("intern", "leaver"):
            site.allow(user, "Read", "-t", "res", "--prefix")
        site.allow("intern", "Read", "-t", "results", "--deny")

    def add_work(self, site):
        self.database.run("".join(f"INSERT INTO orders (id) VALUES ({self.rows + i});" for i in range(20)))
        self.rows += 20
        # The second partition gets its first jobs after the first move.
        partition = 1 if self.jobs > 60 else 0
        site.tool("produce", "jobs", "-p", partition, stdin="".join(f"{self.jobs + i}\n" for i in range(20)))
        self.jobs += 20

    def copied_rows(self):
        return [int(row) for row in self.database.run("SELECT id FROM records ORDER BY id").split()]

    def await_outputs(self, site, worker, counter):
        def details():
            return f"{worker.ask('GET', '/connectors?expand=status').text}\n{worker.log_tail()}\n{counter.log_tail()}"

        everything = set(range(self.rows))
        self.until("the sink has all rows", lambda: set(self.copied_rows()) == everything, details=details)
        self.until("all rows are counted", details=details,
                   condition=lambda: {int(line.split()[2]) for line in site.committed("results")} == everything)
        taken = site.as_user("queue", "consume", "jobs", "-g", "workers", "--share", "-c",
                             self.jobs - len(self.finished_jobs))
        self.assertEqual(taken.code, 0, taken.err)
        self.finished_jobs += map(int, taken.lines)

    def check_outputs(self, site):
        everything = list(range(self.rows))
        self.assertEqual(self.copied_rows(), everything)
        captured = site.committed("records", "--value-type", "registry", "--schema-registry", site.registry)
        self.assertEqual(sorted(json.loads(line)["id"] for line in captured), everything)
        results = [tuple(map(int, line.split())) for line in site.committed("results")]
        self.assertEqual(sorted(sequence for _, _, sequence, _ in results), everything)
        counts = collections.defaultdict(list)
        for count, partition, sequence, _ in results:
            counts[partition, sequence % BUCKETS].append(count)
        for bucket, found in counts.items():
            self.assertEqual(found, list(range(1, len(found) + 1)), bucket)
        self.assertEqual(sorted(self.finished_jobs), list(range(self.jobs)))

    def check_rights(self, site):
        allowed = set()
        for user in USERS:
            for action, words in PROBES.items():
                done = site.as_user(user, *words, stdin="note\n")
                if done.code == 0:
                    allowed.add((user, action))
                else:
                    self.assertRegex(done.err, "(?i)allowed|authoriz", (user, action))
        self.assertEqual(allowed, self.rights)

    def settings(self, site):
        commands = (("acl", "list"), ("config", "describe", "group", "workers"),
                    ("schema", "list", "--schema-registry", site.registry))
        return [site.tool(*words).out for words in commands]

    def run_at(self, site, name, is_first=False):
        """Runs all applications, checks the outputs, and leaves a backlog for each application."""
        worker, counter = make_worker(self.folder, site), Counter(self.folder, site)
        for one in (worker, counter):
            self.cleanup.callback(one.kill)
        worker.start()
        counter.launch()
        if is_first:
            create_connectors(worker, self.database)
        self.add_work(site)
        self.await_outputs(site, worker, counter)
        # Each site registers a schema of its own.
        self.database.run(f"ALTER TABLE orders ADD COLUMN {name} text")
        self.add_work(site)
        self.await_outputs(site, worker, counter)
        self.assertEqual(counter.stop(), 0, counter.log_tail())
        self.check_outputs(site)
        self.check_rights(site)

        self.add_work(site)
        self.until("the sink has all rows", lambda: len(self.copied_rows()) >= self.rows, details=worker.log_tail)
        self.assertEqual(worker.stop(), 0, worker.log_tail())
        self.add_work(site)

    def start_mirror(self, source, destination, name):
        mirror = Mirror(self.folder, "mirror", source.bootstrap, destination.bootstrap, "--keep-offsets",
                        "--commit-interval", 500, "--refresh-interval", 500, name=name)
        self.cleanup.callback(mirror.kill)
        return mirror.start()

    def promote(self, source, destination, mirror):
        destination.tool("mirror", "promote", source.bootstrap, destination.bootstrap, "--all", "--wait", 50)
        self.assertEqual(mirror.wait_for_exit(), 0, mirror.log_tail())
        self.assertEqual(self.settings(destination), self.settings(source))

    def layout(self, site):
        """Each topic's replicas and their minimum."""
        names = [row[0] for row in site.tool("topic", "list").rows if not row[0].startswith("__")]
        return {topic["name"]: (len(topic["partitions"][0]["replicas"]), topic["configs"].get("min.insync.replicas"))
                for topic in site.tool("--output", "json", "topic", "describe", *names).json}

    def test_moves_to_a_smaller_cluster_and_back_and_is_restored(self):
        large, small = (Site(self.folder / name, size, self.cleanup) for name, size in (("large", 3), ("small", 1)))
        self.install(large)
        mirror = self.start_mirror(large, small, "away")
        self.run_at(large, "first", is_first=True)
        layout = self.layout(large)
        self.promote(large, small, mirror)
        self.check_rights(small)

        small.tool("acl", "remove", "leaver", "--all")
        small.allow("newcomer", "Write", "-t", "notes")
        self.rights ^= {("leaver", "read"), ("newcomer", "write")}
        self.assertIn("discarded 0 topics", large.tool("mirror", "rejoin", small.bootstrap, large.bootstrap).out)
        mirror = self.start_mirror(small, large, "back")
        self.run_at(small, "second")
        self.promote(small, large, mirror)
        self.assertEqual(self.layout(large), layout)
        self.run_at(large, "third")

        large.tool("backup", "create", self.folder / "backups")
        settings = self.settings(large)
        for node in large.nodes + small.nodes:
            node.kill()
        restored = Site(self.folder / "restored", 1, self.cleanup)
        restored.tool("restore", self.folder / "backups", "--replication-factor", 1)
        self.assertEqual(self.settings(restored), settings)
        self.run_at(restored, "fourth")


if __name__ == "__main__":
    unittest.main()
