#!/usr/bin/env python3
"""Our client beside librdkafka 2.16.0 on one moldau broker: `./dev bench client`.

Rows: {produce,consume}.{wall,per_cpu}.{100b,1k}.{none,lz4,zstd}, memory, memory.consume, memory.steady, latency.{p99,p50}
and allocations_per_record.{produce,consume}.{100b,1k}. The limit is what requests score that were made before, or a
consumer that only decompresses.

Both producers are idempotent, with acks=all, and get the same linger, batch size and room for what waits; both consumers
the same sizes of fetches and room for what was fetched, and neither compares checksums. Values are made alike in every
client, of words that recur and letters by chance (bench/client/values.hpp). The broker's directory is on tmpfs.

Aims, as ours ÷ librdkafka's: per_cpu ≥ 2; produce.wall ≥ 1.3; consume.wall ≥ 1.1; with compression,
produce.per_cpu ≥ 1.2 and produce.wall ≥ 1.1; latency.p99 ≤ 1; memory ≤ 0.7. Others: allocations_per_record ≤ 0.001.
"""

import functools
import os
import sys

from bench import machine, peers
from bench.figures import LIMIT, OURS, Figures, make_parser
from bench.machine import loop, passing_topic, raw, touch_memory
from bench.method import check_output

SIZES = {"100b": 100, "1k": 1024}
CODECS = ("none", "lz4", "zstd")
VARIANTS = [(f"{size}.{codec}", SIZES[size], codec) for size in SIZES for codec in CODECS]

PARTITIONS = 4
LINGER_MS = 5
BATCH_BYTES = 131072
BUFFER_BYTES = 64 << 20
# librdkafka by its own names; its batches are bounded by a number of records too, which must not be what ends them.
PRODUCER = {"enable.idempotence": "true", "linger.ms": LINGER_MS, "batch.size": BATCH_BYTES,
            "batch.num.messages": 1000000, "queue.buffering.max.kbytes": BUFFER_BYTES >> 10,
            "queue.buffering.max.messages": 10000000}
# As librdkafka has it by default; ours compares checksums by default.
CHECK_CRCS = "false"
# It looks only so often whether its queue has room again, a second by default: with a full queue that is all one measures.
CONSUMER = {"fetch.queue.backoff.ms": 1, "fetch.min.bytes": 1, "fetch.wait.max.ms": 500, "fetch.max.bytes": 52428800,
            "max.partition.fetch.bytes": 1048576, "queued.max.messages.kbytes": BUFFER_BYTES >> 10,
            "queued.min.messages": 1000000, "check.crcs": CHECK_CRCS}
LATENCY = {"producer.enable.idempotence": "true", "producer.linger.ms": 0, "consumer.fetch.min.bytes": 1}
LATENCY_RATE = 10000
# 1 KiB each: a fraction of what the broker takes, so that nothing waits for long.
STEADY_RATE = 50000


class Sizes:
    def __init__(self, quick):
        self.records = {100: 1_000_000 if quick else 5_000_000, 1024: 200_000 if quick else 1_000_000}
        self.latency_seconds = 5 if quick else 20
        self.steady_seconds = 3 if quick else 10
        self.allocation_seconds = 2 if quick else 10
        self.raw_mb = 256 if quick else 1024


class Bench(Figures):
    peers = ("librdkafka",)

    def __init__(self, options, broker):
        super().__init__(options)
        self.sizes = Sizes(options.quick)
        self.broker = broker
        # The builds of our loop, by contender.
        self.programs = {OURS: None, **({"baseline": options.baseline} if options.baseline else {})}
        self.warmed = [] if options.without_librdkafka else ["librdkafka"]
        self.clients = [*self.warmed, *self.programs]
        self.franz = None if options.without_franz else peers.franz()

    def run_client(self, who, what, topic, size, codec, count, warm=None, **more):
        """One run of a client's loop. `warm` records, by default a fifth as many, come first and aren't measured."""
        warm = count // 5 if warm is None else warm
        if who == "librdkafka":
            given = {**PRODUCER, "compression.codec": codec} if what == "produce" else CONSUMER
            done = loop(what, self.broker, topic, PARTITIONS, size, count, f"warm={warm}",
                        *(f"{name}={value}" for name, value in {**given, **more}.items()))
        elif who == "franz_go":
            done = machine.run_json(self.franz, what, self.broker.bootstrap, topic, PARTITIONS, size, count, warm, codec,
                                    LINGER_MS, BATCH_BYTES, BUFFER_BYTES)
        else:
            given = ({"record_bytes": size, "codec": codec, "linger_ms": LINGER_MS, "batch_bytes": BATCH_BYTES,
                      "buffer_bytes": BUFFER_BYTES} if what == "produce" else
                     {"prefetch_bytes": BUFFER_BYTES, "check_crcs": CHECK_CRCS})
            done = machine.client(what, self.broker, topic, self.programs[who], partitions=PARTITIONS, records=count,
                                  warm_records=warm, **given, **more)
        if what == "produce":
            check_output(f"records written by {who}", count + warm, machine.count_records(self.broker, topic))
        else:
            check_output(f"bytes read by {who}", done["records"] * size, done["bytes"])
        return done

    # Each of these is one pass of a workload.

    def rates(self, name, size, codec, count, who):
        if who == LIMIT:
            return self.raw_limit(name, size) if codec == "none" else self.unpack_limit(name, size, codec, count)
        rows = {}
        with passing_topic(self.broker, PARTITIONS) as topic:
            touch_memory(count * size >> 20)
            for what, memory in (("produce", "memory"), ("consume", "memory.consume")):
                done = self.run_client(who, what, topic, size, codec, count)
                rows[f"{what}.wall.{name}"] = done["records"] / done["seconds"]
                rows[f"{what}.per_cpu.{name}"] = done["records"] / done["cpu_seconds"]
                if name == "1k.none":
                    rows[memory] = done["peak_rss_mb"]
        return rows

    def raw_limit(self, name, size):
        """One connection with as many requests as the clients have; the processor time is the sending program's."""
        shape = {"partitions": PARTITIONS, "record_bytes": size, "batch_bytes": BATCH_BYTES, "connections": 1,
                 "megabytes": self.sizes.raw_mb, "warm_megabytes": 64}
        # The loop sends faster than the broker takes, so that all the room that it was given is used.
        rows = {"memory": BUFFER_BYTES / (1 << 20)} if name == "1k.none" else {}
        with passing_topic(self.broker, PARTITIONS) as topic:
            touch_memory(self.sizes.raw_mb)
            for what, named, more in (("produce", "produce", {"in_flight": 5}),
                                      ("fetch", "consume", {"fetches_in_flight": 2})):
                done = raw(what, self.broker, topic, **shape, **more)
                rows[f"{named}.wall.{name}"] = done["records"] / done["seconds"]
                # The part before the measured one costs the program as much a record.
                whole = done["records"] * (1 + 64 / self.sizes.raw_mb)
                rows[f"{named}.per_cpu.{name}"] = whole / done["process_cpu_seconds"]
        return rows

    def unpack_limit(self, name, size, codec, count):
        with passing_topic(self.broker, PARTITIONS) as topic:
            self.run_client(OURS, "produce", topic, size, codec, count)
            done = raw("unpack", self.broker, topic, partitions=PARTITIONS, record_bytes=size, batch_bytes=BATCH_BYTES)
        return {f"consume.per_cpu.{name}": done["records"] / done["process_cpu_seconds"]}

    def steady_memory(self, who):
        """The same producers where no buffer is full by the loop's own doing."""
        with passing_topic(self.broker, PARTITIONS) as topic:
            # Connected first, or a second's records may wait for that.
            done = self.run_client(who, "produce", topic, SIZES["1k"], "none", STEADY_RATE * self.sizes.steady_seconds,
                                   warm=PARTITIONS, rate=STEADY_RATE)
        return {"memory.steady": done["peak_rss_mb"]}

    def latency(self, who):
        count = LATENCY_RATE * self.sizes.latency_seconds
        with passing_topic(self.broker, 1) as topic:
            if who == "librdkafka":
                done = loop("e2e", self.broker, topic, 1, 100, count, f"rate={LATENCY_RATE}",
                            *(f"{name}={value}" for name, value in LATENCY.items()))
            else:
                done = machine.client("latency", self.broker, topic, self.programs[who], partitions=1, record_bytes=100,
                                      records=count, rate=LATENCY_RATE, linger_ms=0)
            check_output(f"records written by {who}", count, machine.count_records(self.broker, topic))
        return {"latency.p99": done["p99_ms"], "latency.p50": done["p50_ms"]}

    def allocations(self, label, size, who):
        def for_some_seconds(done):
            return max(few, int(done["records"] / done["seconds"] * self.sizes.allocation_seconds))

        few = self.sizes.records[size]
        with passing_topic(self.broker, PARTITIONS) as topic:
            many = for_some_seconds(self.run_client(who, "produce", topic, size, "none", few))
            # Old records go as new ones come: so long a run wouldn't fit into memory.
            with passing_topic(self.broker, PARTITIONS, retention_bytes=64 << 20, segment_bytes=16 << 20) as bounded:
                produced = self.run_client(who, "produce", bounded, size, "none", many)
            many = for_some_seconds(self.run_client(who, "consume", topic, size, "none", few))
            consumed = self.run_client(who, "consume", topic, size, "none", many, again_after=few + few // 5)
        return {f"allocations_per_record.produce.{label}": produced["allocations_per_record"],
                f"allocations_per_record.consume.{label}": consumed["allocations_per_record"]}

    def measure_all(self):
        further = ["franz_go"] * bool(self.franz) + [LIMIT] * (not self.options.without_limits)
        for name, size, codec in VARIANTS:
            rows = [f"{what}.{unit}.{name}" for unit in ("per_cpu", "wall") for what in ("produce", "consume")]
            if self.wanted(*rows, *(("memory", "memory.consume") if name == "1k.none" else ())):
                count = self.sizes.records[size]
                with self.attempt(name):
                    self.measure(self.clients + further, functools.partial(self.rates, name, size, codec, count),
                                 warm=self.warmed, settle=rows[:2],
                                 warm_pass=functools.partial(self.rates, name, size, codec, count // 4))
        # The clients are native programs, new for each pass, and these passes begin with a warm-up of their own.
        if self.wanted("memory.steady"):
            with self.attempt("memory.steady"):
                self.measure(self.clients, self.steady_memory)
        if self.wanted("latency.p99", "latency.p50"):
            with self.attempt("latency"):
                self.measure(self.clients, self.latency)
        for label, size in SIZES.items():
            if self.wanted(*(f"allocations_per_record.{what}.{label}" for what in ("produce", "consume"))):
                with self.attempt(f"allocations_per_record.{label}"):
                    self.measure([OURS], functools.partial(self.allocations, label, size))


def main():
    parser = make_parser(__doc__)
    parser.add_argument("--baseline", type=os.path.abspath, metavar="PROGRAM",
                        help="another build's bench_client, which takes turns with this one's on the same broker")
    parser.add_argument("--without-librdkafka", action="store_true")
    parser.add_argument("--without-franz", action="store_true", help="without franz-go, which is only reported")
    parser.add_argument("--without-limits", action="store_true")
    options = parser.parse_args()
    for program in (machine.release_binary("bench_client"), options.baseline):
        if program and not os.path.exists(program):
            raise SystemExit(f"bench: there is no {program}")
    properties = {**machine.PROMPT_DELETION, "log.retention.check.interval.ms": "1000"}
    with machine.memory_folder() as folder, machine.Fresh(OURS, folder / "broker", properties) as broker:
        bench = Bench(options, broker)
        return bench.run(bench.measure_all)


if __name__ == "__main__":
    sys.exit(main())
