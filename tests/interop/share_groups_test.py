"""Share groups with Java's and confluent-kafka's consumers and Kafka's tools. The broker then hands its directory, with
half-finished queues, to the other kind of broker, and gets it back.

A worker program responds to each command with "result" and "ok", an error, or each polled record's "VALUE/DELIVERY COUNT".
Each group reads the topic of its own name.
"""

import re

from access_cases import new_topic
from testbed import install
from testbed.java import java_command
from testbed.kafka_tools import Tools, masked
from testbed.members import Members
from testbed.node import BrokerFailed, Node
from testbed.raw_client import RawClient
from testbed.waiting import poll

PROPERTIES = {"group.share.heartbeat.interval.ms": "200", "group.share.min.heartbeat.interval.ms": "200",
              "group.share.assignment.interval.ms": "0", "moldau.share.redelivery.backoff.ms": "0"}
WAIT_SECONDS = 60


def expect(worker, command, wanted="ok"):
    def results():
        return [line.removeprefix("result ") for line in list(worker.said) if line.startswith("result ")]

    before = len(results())
    worker.tell(command)
    with worker.changed:
        worker.changed.wait_for(lambda: len(results()) > before, WAIT_SECONDS)
    if results()[before:] != [wanted]:
        raise BrokerFailed(f"{command}: wanted {wanted}\n" + "\n".join(worker.said[-20:]))


class Queues:
    def __init__(self, broker, tools, report):
        self.broker, self.tools, self.report = broker, tools, report

    def tool(self, name, *arguments, stdin=""):
        return self.tools.must(name, "--bootstrap-server", self.broker.bootstrap, *arguments, stdin=stdin)

    def create(self, name, values, *settings):
        with RawClient(self.broker.port) as client:
            client.call("CreateTopics", 7, new_topic(name))
        self.tool("configs", "--alter", "--group", name, "--add-config",
                  ",".join(["share.auto.offset.reset=earliest", *settings]))
        self.tool("console-producer", "--topic", name, "--sync", "--timeout", "0", stdin="\n".join(values))

    def described(self, group):
        rows = masked(self.tool("share-groups", "--describe", "--group", group, "--offsets"))
        return rows + masked(self.tool("share-groups", "--describe", "--group", group, "--state"))

    def lag(self, group):
        return int(next(row for row in self.described(group) if row.startswith(f"{group} {group} 0 ")).split()[-1])

    def hand_over(self, kind, groups):
        def state():
            return [sorted(masked(self.tool("share-groups", "--list", "--state"))), *map(self.described, groups)]

        before, was = state(), self.broker.kind
        self.broker.stop()
        self.broker = self.broker.reopened_as(kind, PROPERTIES).start()
        # Kafka's coordinators load after it has begun to serve, and it lists no group until then.
        after = poll(state, before.__eq__, WAIT_SECONDS)
        self.report.check(f"share groups: {kind} takes over the groups of {was}", before == after, f"{before}\n{after}")


def work(worker, group, wanted, outcomes):
    expect(worker, f"open {group} batch_optimized")
    expect(worker, "poll", wanted)
    expect(worker, f"close {outcomes}")


def renew_within_a_record_limit(queues, java):
    queues.create("renewed", "abc")
    expect(java, "open renewed record_limit")
    expect(java, "poll", "a/1 b/1")
    expect(java, "acknowledge RENEW ACCEPT")
    expect(java, "poll", "a/1")
    expect(java, "acknowledge ACCEPT")
    expect(java, "poll", "c/1")
    expect(java, "acknowledge ACCEPT")
    expect(java, "close")


def write_dead_letters(queues, worker):
    queues.tool("topics", "--create", "--topic", "dlq.jobs")
    queues.tool("configs", "--alter", "--topic", "dlq.jobs", "--add-config", "errors.deadletterqueue.group.enable=true")
    queues.create("failing", "ab", "errors.deadletterqueue.topic.name=dlq.jobs", "share.delivery.count.limit=2",
                  "errors.deadletterqueue.copy.record.enable=true")
    work(worker, "failing", "a/1 b/1", "REJECT RELEASE")
    work(worker, "failing", "b/2", "RELEASE")
    letters = queues.tool("console-consumer", "--topic", "dlq.jobs", "--partition", "0", "--offset", "earliest",
                          "--max-messages", "2", "--formatter-property", "print.headers=true").replace("__dlq.errors.", "")
    letters, topic_ids = re.subn(r",topic\.id:[\w-]{22}\t", "\t", letters)
    queues.report.check("share groups: dead letters", topic_ids == 2 and letters.splitlines() == [
        "topic:failing,partition:0,offset:0,group:failing,delivery.count:1,message:Offset rejected by client.\ta",
        "topic:failing,partition:0,offset:1,group:failing,delivery.count:2,message:Offset reached the delivery limit.\tb",
    ], letters)


def reset_and_delete(queues, group):
    queues.tool("share-groups", "--reset-offsets", "--group", group, "--topic", group, "--to-earliest", "--execute")
    read = queues.tool("console-share-consumer", "--group", group, "--topic", group, "--max-messages", "5")
    queues.report.check("share groups: a reset delivers all records again", read.split() == list("abcde"), read)
    queues.tool("share-groups", "--delete-offsets", "--group", group, "--topic", group)
    queues.tool("share-groups", "--delete", "--group", group)
    listed = queues.tool("share-groups", "--list").split()
    queues.report.check("share groups: a deleted group is gone", listed and group not in listed, str(listed))


def run(kind, folder, report):
    install.ensure("java", "python")
    with Tools() as tools:
        queues = Queues(Node(kind, folder, PROPERTIES).start(), tools, report)
        commands = {"java": java_command("ShareWorker"),
                    "confluent": [str(install.PYTHON), str(install.CLIENTS / "confluent_share_worker.py")]}
        workers = {name: Members([*command, queues.broker.bootstrap], queues.broker) for name, command in commands.items()}
        try:
            renew_within_a_record_limit(queues, workers["java"])
            if kind == "moldau":
                write_dead_letters(queues, workers["confluent"])
            for name, worker in workers.items():
                queues.create(name, "abcde")
                work(worker, name, "a/1 b/1 c/1 d/1 e/1", "ACCEPT RELEASE REJECT RELEASE ACCEPT")
            queues.hand_over("kafka" if kind == "moldau" else "moldau", workers)
            for name, worker in workers.items():
                work(worker, name, "b/2 d/2", "RELEASE ACCEPT")
            queues.hand_over(kind, workers)
            for name, worker in workers.items():
                report.check(f"share groups: one record is left for {name}", queues.lag(name) == 1)
                work(worker, name, "b/3", "ACCEPT")
                report.check(f"share groups: none is left for {name}", queues.lag(name) == 0)
            reset_and_delete(queues, "java")
        except BrokerFailed:
            print(queues.broker.log_tail(), flush=True)
            raise
        finally:
            for worker in workers.values():
                worker.close()
            queues.broker.kill()
