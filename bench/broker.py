#!/usr/bin/env python3
"""moldau beside Apache Kafka 4.3.1 on this machine: `./dev bench broker`.

Rows: {produce.raw,fetch.raw,cpu_per_gb.produce,cpu_per_gb.consume,produce.librdkafka,consume.librdkafka,
produce.disk_share,java.produce,java.consume}.{100b,1k}.{1p,8p}, e2e.{p99,p50,rate}[.linger5], memory.{load,idle_mb} and
start.{ms,again_ms,recovery_1000p}; tls.{produce,consume}, in bytes for each second of the broker's processor time. The limit
is a bare loop over the same device, or a client beside a server that costs nothing. Our acks=all waits for the disk, Kafka's
doesn't.

`100b.8p` means records of 100 bytes in 8 partitions. `e2e.*` is the latency at 5,000 records a second with linger.ms=0, and
start.recovery_1000p a start after a kill, with 1,000 partitions.

With --quick or --without-kafka the `java.*` rows run only if --rows names them.

`*.raw.*`, `cpu_per_gb.*` and `tls.*` run on tmpfs, all else in build/bench on the real disk.

Aims, as ours ÷ Kafka's: fetch.raw ≥ 2, or 0.9 of the limit; cpu_per_gb ≤ 0.35; produce.librdkafka ≥ 1.3;
consume.librdkafka ≥ 1.1; memory.load ≤ 0.1; tls ≥ 2. Others: produce.disk_share ≥ 0.9; memory.idle_mb ≤ 30;
start.ms ≤ 50.
"""

import contextlib
import functools
import itertools
import json
import os
import shutil
import sys
import time

from bench import machine
from bench.figures import LIMIT, OURS, Figures, add_peers_option, make_parser
from bench.machine import Broker, limit, loop, raw, touch_memory
from bench.method import WrongOutput, check_output
from testbed import certificates

GB = 1 << 30
VARIANTS = [(f"{label}.{partitions}p", size, partitions) for label, size in (("100b", 100), ("1k", 1000))
            for partitions in (1, 8)]
RAW_ROWS = ("cpu_per_gb.produce", "cpu_per_gb.consume", "produce.raw", "fetch.raw")
# The delay from end to end at a steady rate: rows, and what the producer is told besides its defaults.
E2E_ROWS = (("e2e.p99", ()), ("e2e.p99.linger5", ("producer.linger.ms=5",)))
E2E_RATE = 5000
# As large as librdkafka makes one, and as a fetch gives of a partition.
SERVED_BATCH_BYTES = 1_000_000
# The two brokers prefer different cipher suites, so the client offers one.
TLS_CIPHER_SUITE = "TLS_AES_256_GCM_SHA384"


class Sizes:
    def __init__(self, quick):
        self.raw_mb = 512 if quick else 1024
        self.disk_mb = 512 if quick else 2048
        self.records = {100: 1_000_000 if quick else 5_000_000, 1000: 300_000 if quick else 1_000_000}
        self.e2e_seconds = 6 if quick else 20
        self.recovery_partitions = 100 if quick else 1000
        self.java_records = 200_000 if quick else 1_000_000


class Bench(Figures):
    peers = ("kafka", "loop")

    def __init__(self, options, disk, memory):
        super().__init__(options)
        self.sizes = Sizes(options.quick)
        self.kinds = [*options.peers, OURS]
        self.limits = [] if options.without_limits else [LIMIT]
        self.disk = disk
        self.memory = memory
        self.brokers = {}
        self.numbers = itertools.count(1)
        self.authority = None

    @contextlib.contextmanager
    def brokers_in(self, folder, with_tls=False):
        """One broker of each kind for all workloads on that device. Each starts when it is first needed."""
        self.folder = folder
        self.authority = certificates.Authority(folder / "certificates") if with_tls else None
        with contextlib.ExitStack() as self.running:
            yield
        self.brokers = {}

    def broker(self, kind):
        if kind not in self.brokers:
            fresh = machine.Fresh(kind, self.folder / kind, machine.PROMPT_DELETION)
            if self.authority:
                fresh.made.add_tls_listener(self.authority.issue(kind).pkcs12, certificates.PASSWORD)
            self.brokers[kind] = self.running.enter_context(fresh)
        return self.brokers[kind]

    @contextlib.contextmanager
    def topic(self, kind, partitions):
        """A new topic whose partitions all have a leader, deleted afterwards."""
        topic = f"topic-{next(self.numbers):05}"
        raw("create", self.broker(kind), topic, partitions=partitions)
        try:
            yield topic
        finally:
            machine.remove_topics(self.broker(kind), topic)

    def check_count(self, kind, topic, expected):
        check_output(f"records in {kind}'s topic", expected, machine.count_records(self.broker(kind), topic))

    def produce_raw(self, kind, topic, **shape):
        touch_memory(shape["megabytes"])
        done = raw("produce", self.broker(kind), topic, **shape)
        # More than were measured: the program has its own warm-up, and ends with requests in flight.
        stored = machine.count_records(self.broker(kind), topic)
        if stored < done["records"]:
            raise WrongOutput(f"{kind} acknowledged {done['records']} records and has {stored}")
        return done

    # Each of these is one pass of a workload.

    def raw_rows(self, name, size, partitions, kind):
        megabytes = self.sizes.raw_mb
        if kind == LIMIT:
            # As the readers of the rows: all of one partition, or each of its own.
            fetched = limit("sendfile", directory=self.memory, megabytes=4 * megabytes, apart=int(partitions > 1))
            touch_memory(megabytes)
            produced = limit("write", directory=self.memory, files=partitions, megabytes=megabytes)
            for done in (fetched, produced):
                done["records"] = done["bytes"] / record_in_batch(size)
        else:
            shape = {"partitions": partitions, "record_bytes": size}
            with self.topic(kind, partitions) as topic:
                produced = self.produce_raw(kind, topic, **shape, megabytes=megabytes)
                fetched = raw("fetch", self.broker(kind), topic, **shape, megabytes=4 * megabytes)
        return {f"produce.raw.{name}": produced["records"] / produced["seconds"],
                f"fetch.raw.{name}": fetched["records"] / fetched["seconds"],
                f"cpu_per_gb.produce.{name}": produced["cpu_seconds"] / (produced["bytes"] / GB),
                f"cpu_per_gb.consume.{name}": fetched["cpu_seconds"] / (fetched["bytes"] / GB)}

    def tls_rows(self, kind):
        broker, size, partitions = self.broker(kind), 1000, 8
        count = self.sizes.records[size]
        client = [f"-X{one}" for one in ("security.protocol=SSL", f"ssl.ca.location={self.authority.certificate}",
                                         f"ssl.cipher.suites={TLS_CIPHER_SUITE}")]

        def bytes_per_cpu_second(*words):
            before = machine.cpu_seconds(broker.pid)
            done = json.loads(machine.command_line(broker.tls, *client, "--output", "json", "perf", *words, "-n", count))
            spent = machine.cpu_seconds(broker.pid) - before
            check_output(f"records of perf {words[0]}", count, done["records"])
            return count * size / spent

        with self.topic(kind, partitions) as topic:
            touch_memory(count * size >> 20)
            produced = bytes_per_cpu_second("produce", "-t", topic, "--record-size", size, "-Xbatch.size=131072",
                                            "-Xlinger.ms=20")
            self.check_count(kind, topic, count)
            return {"tls.produce": produced, "tls.consume": bytes_per_cpu_second("consume", "-t", topic)}

    def disk_rate(self, partitions):
        touch_memory(self.sizes.disk_mb)
        return rate(limit("write", directory=self.disk, files=partitions, megabytes=self.sizes.disk_mb))

    def disk_share(self, name, size, partitions, kind):
        if kind == "loop":
            return {f"produce.disk_share.{name}": self.disk_rate(partitions)}
        with self.topic(kind, partitions) as topic:
            done = self.produce_raw(kind, topic, partitions=partitions, record_bytes=size, connections=4, in_flight=64,
                                    batch_bytes=65536, megabytes=self.sizes.disk_mb)
        return {f"produce.disk_share.{name}": rate(done)}

    def librdkafka_rows(self, name, size, partitions, kind):
        produce_row, consume_row = f"produce.librdkafka.{name}", f"consume.librdkafka.{name}"
        if kind == LIMIT:
            with machine.bare_server("loop", partitions=partitions, record_bytes=size,
                                     batch_bytes=SERVED_BATCH_BYTES) as server:
                # By default it rests for a second once its queue is full, as a server that never waits fills it.
                consumed = self.consumed_a_second(server, "loop", partitions, size, "fetch.queue.backoff.ms=1")
            return {produce_row: self.disk_rate(partitions) / record_in_batch(size), consume_row: consumed}
        broker, count = self.broker(kind), self.sizes.records[size]
        with self.topic(kind, partitions) as topic:
            touch_memory(count * size >> 20)
            broker.forget_peak()
            done = loop("produce", broker, topic, partitions, size, count)
            rows = {"memory.load": broker.memory_mb("VmHWM")} if name == "1k.8p" else {}
            self.check_count(kind, topic, count)
            return {**rows, produce_row: done["records"] / done["seconds"],
                    consume_row: self.consumed_a_second(broker, topic, partitions, size)}

    def consumed_a_second(self, broker, topic, partitions, size, *properties):
        count = self.sizes.records[size]
        # Its first half second goes by in librdkafka itself, before it asks any broker for anything.
        warm = count // 10
        done = loop("consume", broker, topic, partitions, size, count - warm, f"warm={warm}", *properties)
        check_output("bytes read", done["records"] * size, done["bytes"])
        return done["records"] / done["seconds"]

    def java_rows(self, jvm, name, size, partitions, kind):
        broker, count = self.broker(kind), self.sizes.java_records
        with self.topic(kind, partitions) as topic:
            machine.prime(broker, topic, partitions)
            touch_memory(count * size >> 20)
            done = jvm.ask(broker.bootstrap, topic, partitions, 1, count, size, 0, "after", timeout=machine.PROGRAM_SECONDS)
            self.check_count(kind, topic, count + partitions)
        return {f"java.produce.{name}": count / done["seconds"], f"java.consume.{name}": count / done["consume_seconds"]}

    def e2e(self, row, properties, kind):
        if kind == LIMIT:
            done = limit("append", directory=self.disk, bytes=100, rate=E2E_RATE, seconds=self.sizes.e2e_seconds // 2)
            return {row: done["p99_ms"]}
        count = E2E_RATE * self.sizes.e2e_seconds
        with self.topic(kind, 1) as topic:
            done = loop("e2e", self.broker(kind), topic, 1, 100, count, f"rate={E2E_RATE}", *properties)
            self.check_count(kind, topic, count)
        # The rate is less than was sent where the broker falls behind; its delays then say little.
        return {row: done["p99_ms"], row.replace("p99", "p50"): done["p50_ms"],
                row.replace("p99", "rate"): done["records"] / done["seconds"]}

    def recovery(self, kind):
        broker, partitions = self.broker(kind), self.sizes.recovery_partitions
        with self.topic(kind, partitions) as topic:
            # 4 MB a partition; a hundred partitions a request would do as well, but one is less to say.
            self.produce_raw(kind, topic, partitions=partitions, record_bytes=1000, batch_bytes=65536, connections=1,
                             in_flight=1, megabytes=4 * partitions, warm_megabytes=1)
            stored = machine.count_records(broker, topic)
            broker.kill()
            begun = time.monotonic()
            broker.start()
            raw("create", broker, topic, partitions=partitions)
            took_ms = (time.monotonic() - begun) * 1000
            self.check_count(kind, topic, stored)
        return {"start.recovery_1000p": took_ms}

    def own_values(self, kind):
        broker = Broker(kind, self.disk / "own")
        try:
            rows = {"start.ms": broker.start_timed()}
            # What a start still has to do afterwards is over by then.
            time.sleep(2)
            rows["memory.idle_mb"] = broker.memory_mb("VmRSS")
            broker.stop()
            return {**rows, "start.again_ms": broker.start_timed()}
        finally:
            broker.kill()
            shutil.rmtree(broker.folder, ignore_errors=True)

    def measure_warm(self, rows, contenders, run_pass, *arguments, settle=2):
        """Measures a workload if one of its rows is wanted. The warm-up must settle in the first `settle` rows."""
        if self.wanted(*rows):
            with self.attempt(rows[0]):
                self.measure(contenders, functools.partial(run_pass, *arguments), settle=rows[:settle],
                             warm=[kind for kind in self.options.peers or [OURS] if kind in contenders and settle])

    def measure_all(self):
        with self.brokers_in(self.memory):
            for variant in VARIANTS:
                rows = [f"{row}.{variant[0]}" for row in RAW_ROWS]
                self.measure_warm(rows, self.kinds + self.limits, self.raw_rows, *variant)
        with self.brokers_in(self.memory, with_tls=True):
            self.measure_warm(["tls.produce", "tls.consume"], self.kinds, self.tls_rows)
        with self.brokers_in(self.disk), machine.java_client(self.disk) as jvm:
            for variant in VARIANTS:
                name = variant[0]
                rows = [f"produce.librdkafka.{name}", f"consume.librdkafka.{name}", *["memory.load"] * (name == "1k.8p")]
                self.measure_warm(rows, self.kinds + self.limits, self.librdkafka_rows, *variant)
                self.measure_warm([f"produce.disk_share.{name}"], ["loop", OURS], self.disk_share, *variant)
                if self.options.rows or (self.options.peers and not self.options.quick):
                    self.measure_warm([f"java.produce.{name}", f"java.consume.{name}"], self.kinds, self.java_rows, jvm,
                                      *variant)
            for row, properties in E2E_ROWS:
                rows = [row.replace("p99", "p50"), row.replace("p99", "rate"), row]
                self.measure_warm(rows, self.kinds + self.limits * (not properties), self.e2e, row, properties)
            # Last, because it restarts the brokers. The start is what these rows measure, so they have no warm-up.
            self.measure_warm(["start.recovery_1000p"], self.kinds, self.recovery, settle=0)
        self.measure_warm(["start.ms", "start.again_ms", "memory.idle_mb"], [OURS], self.own_values, settle=0)


def rate(done):
    return done["bytes"] / done["seconds"]


def record_in_batch(size):
    """Bytes that a record takes in a batch: length, attributes, timestamp and offset deltas, no key, value, headers."""
    return size + 8


def main():
    parser = make_parser(__doc__)
    add_peers_option(parser, ("kafka", machine.TUNED), default=["kafka"])
    parser.add_argument("--without-limits", action="store_true")
    options = parser.parse_args()
    options.peers = machine.without_tuned_peer(options.peers)
    if not os.path.exists(machine.release_binary("moldau")):
        raise SystemExit("there is no release binary; ./dev bench builds it")
    with machine.disk_folder() as disk, machine.memory_folder() as memory:
        bench = Bench(options, disk, memory)
        return bench.run(bench.measure_all)


if __name__ == "__main__":
    sys.exit(main())
