"""What the bench runs: brokers of both kinds with the settings that people run them with, and the measuring programs."""

import contextlib
import functools
import itertools
import json
import os
import resource
import select
import shutil
import socket
import struct
import subprocess
import sys
import tempfile
import time
import types
from pathlib import Path

from bench import peers
from testbed import ROOT, install
from testbed.java import LOG4J_OFF
from testbed.node import READY_SECONDS, BrokerFailed, Node
from testbed.ports import free_port
from testbed.probes import read_exactly
from testbed.process import die_with_parent
from testbed.waiting import wait_until

HERE = Path(__file__).resolve().parent
PROGRAM_SECONDS = 900
# kafka-server-start.sh and kafka-run-class.sh of Kafka 4.3.
KAFKA_JVM = ["-Xmx1G", "-Xms1G", "-server", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20",
             "-XX:InitiatingHeapOccupancyPercent=35", "-XX:+ExplicitGCInvokesConcurrent", "-XX:MaxInlineLevel=15",
             "-Djava.awt.headless=true"]
TUNED = "kafka_tuned"
# Kafka otherwise deletes no files in its first 30 s.
PROPERTIES = {"moldau": {"moldau.admin.port": "-1"}, "kafka": {"log.initial.task.delay.ms": "1000"}}
# A deleted topic's files otherwise stay for a minute, in which the next passes would fill the disk.
PROMPT_DELETION = {"log.segment.delete.delay.ms": "200"}
# The interval is short and fixed, because some waits end a measurement.
until = functools.partial(wait_until, seconds=300, interval=0.01, error=BrokerFailed)


def without_tuned_peer(chosen):
    """Scripts may still name the peer `kafka_tuned`, which was slower than Kafka's defaults. `kafka` runs in its place."""
    if TUNED in chosen:
        print(f"bench: the peer {TUNED} is gone; kafka runs in its place", file=sys.stderr)
    return list(dict.fromkeys("kafka" if who == TUNED else who for who in chosen))


def release_binary(name):
    return str(Path(os.environ.get("MOLDAU_BENCH_BIN") or ROOT / "build" / "release" / "bin") / name)


class Broker(Node):
    """As the interop tests' broker, with Kafka's own heap and collector, and moldau's release binary."""

    jvm = KAFKA_JVM

    def __init__(self, kind, folder, properties=None, program=None, **options):
        """`program` runs instead of this build's moldau."""
        self.program = program
        os.environ["MOLDAU_BIN"] = release_binary("moldau")
        super().__init__(kind, folder, {**PROPERTIES[kind], **(properties or {})}, **options)

    def command(self):
        usual = super().command()
        return [str(self.program), *usual[1:]] if self.program else usual

    def add_tls_listener(self, key_store, password):
        """Before the start. `self.tls` then stands for the broker where a client is to use TLS."""
        port = free_port()
        self.tls = types.SimpleNamespace(bootstrap=f"127.0.0.1:{port}")
        listeners = f"PLAINTEXT://{self.bootstrap},SSL://{self.tls.bootstrap}"
        self.properties |= {
            "listeners": f"{listeners},CONTROLLER://127.0.0.1:{self.controller_port}",
            "advertised.listeners": listeners,
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:PLAINTEXT",
            "ssl.keystore.type": "PKCS12", "ssl.keystore.location": key_store, "ssl.keystore.password": password}
        self.write_config()

    def forget_peak(self):
        Path(f"/proc/{self.pid}/clear_refs").write_text("5")

    def start_timed(self):
        """Starts a formatted broker; returns the milliseconds from exec to the first answered request."""
        with open(self.log, "ab") as log:
            begun = time.monotonic()
            self.process = subprocess.Popen(self.command(), stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                            cwd=self.folder, start_new_session=True)
        while not first_answer(self.port):
            if self.process.poll() is not None or time.monotonic() > begun + READY_SECONDS:
                tail = self.log_tail()
                self.kill()
                raise BrokerFailed(f"{self.kind} doesn't answer\n{tail}")
        return (time.monotonic() - begun) * 1000


class Fresh:
    """A broker on a folder of its own, killed and cleared away at the end."""

    def __init__(self, kind, folder, properties):
        self.folder = folder
        self.made = Broker(kind, folder, properties)

    def __enter__(self):
        try:
            return self.made.start()
        except BaseException:
            self.__exit__()
            raise

    def __exit__(self, *_):
        self.made.kill()
        shutil.rmtree(self.folder, ignore_errors=True)


class Resident:
    """A program that stays running, and so warm: it takes a line of words for each pass and prints a line of JSON."""

    def __init__(self, command, log):
        self.command = [str(part) for part in command]
        self.log = log
        self.process = None

    def __enter__(self):
        return self

    def __exit__(self, *_):
        if self.process is not None:
            self.process.kill()
            self.process.wait()
            self.process = None

    def ask(self, *words, timeout):
        """Starts the program if it isn't running."""
        if self.process is None:
            with open(self.log, "wb") as log:
                self.process = subprocess.Popen(self.command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log,
                                                text=True, preexec_fn=die_with_parent)
        print(*words, sep="\t", file=self.process.stdin, flush=True)
        is_ready = select.select([self.process.stdout], [], [], timeout)[0]
        line = self.process.stdout.readline() if is_ready else ""
        if not line:
            self.__exit__()
            problem = "ended" if is_ready else f"gave no result in {timeout} s"
            raise BrokerFailed(f"{self.command[-1]} {problem}:\n{self.log.read_text(errors='replace')[-3000:]}")
        return json.loads(line)


@contextlib.contextmanager
def memory_folder():
    with tempfile.TemporaryDirectory(prefix="moldau-bench-", dir="/dev/shm") as folder:
        yield Path(folder)


@contextlib.contextmanager
def disk_folder():
    parent = ROOT / "build" / "bench"
    parent.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(prefix="disk-", dir=parent) as folder:
        yield Path(folder)


def cpu_seconds(pid):
    """Of all threads of a process; the id of its clock is what clock_getcpuclockid returns."""
    return time.clock_gettime(~pid << 3 | 2)


def first_answer(port):
    """ApiVersions v0, answered or not."""
    try:
        with socket.create_connection(("127.0.0.1", port), timeout=10) as connection:
            connection.sendall(struct.pack(">ihhih", 10, 18, 0, 1, 0))
            return len(read_exactly(connection, 4)) == 4
    except OSError:
        return False


def run_json(*command, cwd=None, timeout=PROGRAM_SECONDS):
    """A measuring program's one line."""
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    done = subprocess.run([str(part) for part in command], cwd=cwd, text=True, stdout=subprocess.PIPE,
                          stderr=subprocess.PIPE, timeout=timeout)
    if done.returncode != 0:
        raise BrokerFailed(f"{' '.join(map(str, command))} failed:\n{done.stderr[-2000:]}")
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    # Of the program itself, from its start to its end; cpu_seconds is whatever the program counts.
    own = after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime
    return {**json.loads(done.stdout.strip() or "{}"), "process_cpu_seconds": own}


def touch_memory(megabytes):
    """Uses and frees as much memory as the next run will fill.

    A virtual machine may give what is free back to its host, and whoever uses it first then pays for getting it again:
    that was more than half of what a produce seemed to cost, and fell on whichever run came late.
    """
    block = bytes(1 << 20)
    with tempfile.TemporaryFile(dir="/dev/shm", buffering=0) as file:
        # A quarter more, for what both sides need beside the log.
        for _ in range(megabytes * 5 // 4 + 64):
            file.write(block)


def raw(what, broker, topic, **options):
    named = {"port": broker.port, "pid": broker.pid, "topic": topic, **options}
    return run_json(release_binary("bench_raw"), what, *flags(named))


def flags(options):
    return [part for name, value in options.items() for part in (f"--{name.replace('_', '-')}", value)]


def limit(what, **options):
    return run_json(release_binary("bench_limits"), what, *flags(options))


def client(what, broker, topic, program=None, **options):
    """Our client's loop; `program` is another build of it."""
    return run_json(program or release_binary("bench_client"), what,
                    *flags({"bootstrap": broker.bootstrap, "topic": topic, **options}))


def command_line(broker, *words):
    """The output of a `moldau` command."""
    command = [release_binary("moldau"), "-b", broker.bootstrap, "--timeout", "60000", *map(str, words)]
    done = subprocess.run(command, capture_output=True, text=True, timeout=PROGRAM_SECONDS)
    if done.returncode != 0:
        raise BrokerFailed(f"{' '.join(command)} failed:\n{done.stderr[-2000:]}")
    return done.stdout


def make_topic(broker, topic, partitions, replicas=1, **configs):
    """Unlike bench_raw's, with properties; `a_b` is a.b."""
    given = [part for name, value in configs.items() for part in ("-c", f"{name.replace('_', '.')}={value}")]
    command_line(broker, "topic", "create", topic, "-p", partitions, "-r", replicas, *given)


def remove_topics(broker, prefix):
    """Returns when their files are gone too, so that deleting them doesn't disturb the next pass."""
    topics = [topic for topic in command_line(broker, "topic", "list").split() if topic.startswith(prefix)]
    if topics:
        command_line(broker, "topic", "delete", *topics)
    folders = [node.data for node in getattr(broker, "nodes", [broker])]
    until(f"the files of {prefix}* are deleted",
          lambda: not any(name.startswith(prefix) for folder in folders for name in os.listdir(folder)))


TOPIC_NUMBERS = itertools.count(1)


@contextlib.contextmanager
def passing_topic(broker, partitions, replicas=1, **configs):
    """A new topic for one pass, deleted afterwards. Its partitions may have no leader yet."""
    topic = f"topic-{next(TOPIC_NUMBERS):05}"
    make_topic(broker, topic, partitions, replicas, **configs)
    try:
        yield topic
    finally:
        remove_topics(broker, topic)


def count_records(broker, topic):
    """The sum of the partitions' end offsets."""
    last_offsets = command_line(broker, "consume", topic, "-o", "-1", "-e", "-f", "%o\\n").split()
    return sum(int(offset) + 1 for offset in last_offsets)


def loop(what, broker, topic, partitions, record_bytes, count, *more):
    return run_json(peers.loop(), what, broker.bootstrap, topic, partitions, record_bytes, count, *more)


@contextlib.contextmanager
def bare_server(topic, **shape):
    """A broker that costs nothing, for a producer or for `loop("consume", ...)`: the figure is the client's own limit."""
    command = [release_binary("bench_raw"), "serve", *flags({"topic": topic, **shape})]
    with subprocess.Popen([str(part) for part in command], stdout=subprocess.PIPE, text=True,
                          preexec_fn=die_with_parent) as server:
        try:
            said = server.stdout.readline()
            if not said:
                raise BrokerFailed("bench_raw serve doesn't start")
            yield types.SimpleNamespace(bootstrap=f"127.0.0.1:{json.loads(said)['port']}")
        finally:
            server.kill()


def java_client(folder):
    """java/ClientLoop.java, in a JVM that stays warm."""
    source, classes = HERE / "java" / "ClientLoop.java", install.PEERS / "client-loop"
    install.ensure("kafka")
    install.apt("openjdk-17-jdk-headless", "javac")
    install.step("client-loop", [source], lambda: install.run(
        "javac", "-nowarn", "-proc:none", "-d", classes, "-cp", install.KAFKA_CLASSPATH, source, attempts=1))
    return Resident(["java", "-Xmx2g", LOG4J_OFF, "-cp", f"{classes}:{install.KAFKA_CLASSPATH}", "ClientLoop"],
                    folder / "client.log")


def prime(broker, topic, partitions):
    """Writes one record to each partition with acks=all: afterwards all leaders and followers are ready."""
    client("produce", broker, topic, partitions=partitions, records=partitions, warm_records=0)
