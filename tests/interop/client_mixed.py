"""Our client in groups with members of kafka-clients and confluent-kafka, its partitioners beside theirs, and Java's
transactions as it reads them."""

import collections
import os
import subprocess
import threading
import time

from report import Report
from run import client_command
from testbed import install
from testbed.java import java_command
from testbed.members import Members
from testbed.node import Node
from testbed.waiting import poll

SECONDS = 40
PARTITIONS = 6
# librdkafka has no sticky assignor of the eager kind: there Java sends two members.
GROUPS = {"range": ("ours", "java", "confluent"), "roundrobin": ("ours", "java", "confluent"),
          "sticky": ("ours", "java", "java"), "cooperative-sticky": ("ours", "java", "confluent")}


class NotSoon(Exception):
    pass


class Group:
    """Members of several programs in one group; each step waits until all agree on who owns what."""

    def __init__(self, programs, strategy, title=None):
        self.programs = programs
        self.strategy = strategy
        self.title = title or strategy
        self.name = f"mixed-{self.title}"
        self.members = {}
        self.count = 0
        self.sent = 0

    def join(self, program, *instance):
        self.count += 1
        name = f"{self.title}-{program}-{self.count}"
        self.members[name] = self.programs[program]
        self.programs[program].tell("join", name, self.name, self.strategy, self.name, *instance)
        return name

    def leave(self, name):
        self.members.pop(name).tell("leave", name)

    def wait(self, what, condition):
        def failed():
            return [line for program in self.programs.values() for line in program.failures(f"{self.title}-")]

        holds, failures = poll(lambda: (condition(), failed()), any, SECONDS)
        if not holds:
            raise NotSoon(f"{what}: {self.ownership()}; {failures}; reads {self.reads()}")

    def ownership(self):
        return {name: sorted(program.owned.get(name, ())) for name, program in self.members.items()}

    def shared_evenly(self):
        """All partitions are owned, each by one, and nobody owns two more than another."""
        owned = list(self.ownership().values())
        sizes = [len(each) for each in owned]
        return sorted(sum(owned, [])) == list(range(PARTITIONS)) and max(sizes) - min(sizes) <= 1

    def reads(self):
        return sum(len(reads) for program in set(self.programs.values()) for name, reads in list(program.reads.items())
                   if name.startswith(f"{self.title}-") and name.split("-")[-2] in self.programs)

    def produce(self, broker, count=30):
        lines = "".join(f"{n}\n" for n in range(self.sent, self.sent + count))
        for partition in range(PARTITIONS):
            part = "".join(f"{line}\n" for line in lines.split()[partition::PARTITIONS])
            subprocess.run(["kcat", "-b", broker.bootstrap, "-P", "-t", self.name, "-p", str(partition)], input=part,
                           text=True, check=True, timeout=30)
        self.sent += count

    def settle(self, broker, what):
        self.wait(f"{what}: shared evenly", self.shared_evenly)
        self.produce(broker)
        self.wait(f"{what}: all is read", lambda: self.reads() >= self.sent)

    def run(self, broker):
        first, second, third = GROUPS[self.strategy]
        leader = self.join(first)
        self.settle(broker, "ours alone")
        other = self.join(second)
        self.settle(broker, "with a second member")
        self.join(third)
        self.settle(broker, "with a third member")
        # Another client's member leads from here on, and divides with what ours says of itself.
        self.leave(leader)
        self.settle(broker, "led by another")
        self.join(first)
        self.settle(broker, "ours again, led by another")
        self.leave(other)
        self.settle(broker, "after another has left")
        self.expect_once()

    def expect_once(self):
        values = collections.Counter(value for program in set(self.programs.values())
                                     for name, reads in program.reads.items() if name.startswith(f"{self.title}-")
                                     for value in reads)
        twice = {value: times for value, times in values.items() if times != 1}
        if twice or len(values) != self.sent:
            raise NotSoon(f"{len(values)} of {self.sent} values, not once: {dict(list(twice.items())[:10])}")


class StaticGroup(Group):
    """Members with instance ids, each restarted within its session timeout: nobody else is to notice."""

    def __init__(self, programs):
        super().__init__(programs, "range", "static")

    def run(self, broker):
        # Java's leads, as the first.
        names = {}
        for program in ("java", "confluent", "ours"):
            names[program] = self.join(program, program)
            self.settle(broker, f"with {program}")
        generation = self.programs["ours"].generations[names["ours"]]
        # confluent-kafka doesn't tell its generation: those that return after it do.
        for program in ("confluent", "java", "ours"):
            before = self.ownership()[names[program]]
            self.leave(names[program])
            names[program] = self.join(program, program)
            self.settle(broker, f"{program} is back")
            after = self.ownership()[names[program]]
            now = generation if program == "confluent" else self.programs[program].generations[names[program]]
            if (after, now) != (before, generation):
                raise NotSoon(f"{program} came back to {after} in generation {now}, not {before} in {generation}")
        self.expect_once()


def create(broker, topic, partitions):
    subprocess.run([client_command("moldau")[0], broker.bootstrap, "create", topic, str(partitions)], check=True,
                   timeout=60)


def run_groups(broker, programs, report):
    def one(group):
        started = time.monotonic()
        try:
            create(broker, group.name, PARTITIONS)
            group.run(broker)
            report.passed(f"mixed: group, {group.title}", time.monotonic() - started)
        except (NotSoon, subprocess.SubprocessError) as why:
            report.failed(f"mixed: group, {group.title}", str(why))

    groups = [*(Group(programs, strategy) for strategy in GROUPS), StaticGroup(programs)]
    threads = [threading.Thread(target=one, args=(group,)) for group in groups]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()


def wait_for_line(program, start):
    lines = poll(lambda: [line for line in list(program.said) if line.startswith(start)], bool, 60)
    return lines[0] if lines else f"nothing in 60 s; {program.said[-3:]}"


def run_keys(broker, programs, report):
    create(broker, "keys", 17)
    sent = subprocess.run([client_command("moldau")[0], broker.bootstrap, "keys", "keys", "100000"], text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=60)
    programs["java"].tell("keys", "keys", 100000)
    found = wait_for_line(programs["java"], "keys ")
    report.check("mixed: 100,000 keys lie where Java puts them", found == "keys keys 100000 seen 0 elsewhere",
                 f"{found}; {sent.stdout}")
    for partitioner in ("consistent", "consistent_random"):
        topic = f"keys-{partitioner}"
        create(broker, topic, 17)
        create(broker, f"{topic}-confluent", 17)
        sent = subprocess.run([client_command("moldau")[0], broker.bootstrap, "keys", topic, "5000", partitioner],
                              text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=60)
        programs["confluent"].tell("keys", topic, 5000, partitioner, f"{topic}-confluent")
        found = wait_for_line(programs["confluent"], f"keys {topic} ")
        report.check(f"mixed: 5,000 keys lie where librdkafka's {partitioner} puts them",
                     found == f"keys {topic} 5000 alike 0 elsewhere", f"{found}; {sent.stdout}")


def run_transactions(broker, programs, report):
    create(broker, "transactions", 1)
    programs["java"].tell("transactions", "transactions")
    wait_for_line(programs["java"], "written ")

    def values(level):
        done = subprocess.run([client_command("moldau")[0], broker.bootstrap, "values", "transactions", level], text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=60)
        return done.stdout.splitlines()

    kept = [f"kept {i}" for i in range(0, 20, 2) for _ in range(3)]
    everything = [f"{'aborted' if i % 2 else 'kept'} {i}" for i in range(20) for _ in range(3)]
    got = values("read_committed")
    report.check("mixed: read_committed leaves out what was aborted", got == kept, f"{got[:8]} of {len(got)}")
    got = values("read_uncommitted")
    report.check("mixed: read_uncommitted shows everything", got == everything, f"{got[:8]} of {len(got)}")
    for words, wanted in (((), kept), (("--committed",), kept), (("-X", "isolation.level=read_uncommitted"), everything)):
        done = subprocess.run([os.environ["MOLDAU_BIN"], "-b", broker.bootstrap, "consume", "transactions", "-e", *words],
                              text=True, capture_output=True, timeout=60)
        report.check(f"mixed: moldau {' '.join(('consume', *words))}", done.stdout.splitlines() == wanted,
                     done.stderr or done.stdout[:200])


def run(kind, folder, report: Report):
    install.ensure("java", "python", "kcat")
    with Node(kind, folder) as broker:
        programs = {"ours": Members([*client_command("moldau"), broker.bootstrap, "members"], broker),
                    "java": Members([*java_command("Members"), broker.bootstrap], broker),
                    "confluent": Members([str(install.PYTHON), "-u", str(install.CLIENTS / "confluent_members.py"),
                                          broker.bootstrap], broker)}
        failures = report.failures
        try:
            run_groups(broker, programs, report)
            run_keys(broker, programs, report)
            run_transactions(broker, programs, report)
        finally:
            for program in programs.values():
                program.close()
            if report.failures != failures:
                print(broker.log_tail(), flush=True)
