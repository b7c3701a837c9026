#!/usr/bin/env python3
"""Compares the mirror that keeps offsets with MirrorMaker 2: `./dev bench mirror`.

docs/internals/benchmarks.md defines the workload.
"""

import hashlib
import json
import random
import subprocess
import sys
from pathlib import Path
from typing import Any, Self

from bench import machine, method
from bench.figures import OURS, Figures, make_parser
from testbed import install
from testbed.java import kafka_command
from testbed.mirror import Mirror
from testbed.process import Server, write_properties

PARTITIONS = 8
RECORDS = 2_000_000
DISTINCT_RECORDS = 20_000
MIRROR_MAKER = install.PEERS / "mirror-maker"
# connect-mirror-maker.sh of Kafka 4.3.
MIRROR_MAKER_JVM = ["-Xms256M", "-Xmx2G", *machine.KAFKA_JVM[2:]]
THEIRS = "mirror_maker"
ROWS = ("mirror.per_cpu", "mirror.memory")


def install_mirror_maker() -> None:
    for artifact in ("connect-mirror", "connect-mirror-client"):
        install.copy_kafka_jar(artifact, MIRROR_MAKER)


class MirrorMaker(Server):
    def __init__(self, folder: Path, source: Any, destination: Any) -> None:
        super().__init__(THEIRS, folder / "mirror-maker.log")
        self.config = folder / "mirror-maker.properties"
        replicated = ("checkpoints.topic", "heartbeats.topic", "offset-syncs.topic", "offset.storage", "status.storage",
                      "config.storage")
        write_properties(self.config, {
            "clusters": "a,b", "a.bootstrap.servers": source.bootstrap, "b.bootstrap.servers": destination.bootstrap,
            "a->b.enabled": "true", "a->b.topics": "bench-.*", "replication.factor": 1, "sync.topic.acls.enabled": "false",
            "replication.policy.class": "org.apache.kafka.connect.mirror.IdentityReplicationPolicy",
            "emit.heartbeats.enabled": "false", "plugin.discovery": "service_load",
            "b.producer.compression.type": "lz4", "b.producer.batch.size": 262144, "b.producer.linger.ms": 20,
            **{f"{name}.replication.factor": 1 for name in replicated}})

    def launch(self) -> Self:
        install.step("mirror-maker", [install.PINS / "pom.xml"], install_mirror_maker)
        return self.spawn(kafka_command("org.apache.kafka.connect.mirror.MirrorMaker", self.config, "--clusters", "b",
                                        classpath=f"{install.KAFKA_CLASSPATH}:{MIRROR_MAKER}/*", logs=True,
                                        jvm=MIRROR_MAKER_JVM))


def write_input(path: Path) -> None:
    """Orders as JSON, which compress as such records do."""
    chance = random.Random(1)
    path.write_text("".join(json.dumps({
        "order": chance.getrandbits(60), "customer": f"customer-{chance.randrange(10_000)}", "status": "accepted",
        "lines": [{"article": f"article-{chance.randrange(5000)}", "count": chance.randrange(9),
                   "price": chance.randrange(99_999) / 100} for _ in range(6)]}) + "\n" for _ in range(DISTINCT_RECORDS)))


def fill(source: Any, topic: str, path: Path, repeats: int) -> None:
    for _ in range(repeats):
        with open(path) as records:
            subprocess.run([machine.release_binary("moldau"), "-b", source.bootstrap, "produce", topic, "-z", "lz4"],
                           stdin=records, check=True, capture_output=True)


def count_records(broker: Any, topic: str) -> int:
    """Unlike `machine.count_records`, it is right while the topic grows."""
    lines = machine.command_line(broker, "consume", topic, "-o", "-1", "-e", "-f", "%p %o\\n").splitlines()
    return sum(int(offset) + 1 for offset in dict(line.split() for line in lines).values())


def digest_partition(broker: Any, topic: str, partition: int) -> str:
    """Of the records' timestamps, keys and values, in their order, with their offsets."""
    command = [machine.release_binary("moldau"), "-b", broker.bootstrap, "consume", topic, "-p", str(partition), "-e",
               "-f", "%o %T %K %k %s\\n"]
    digest = hashlib.sha256()
    with subprocess.Popen(command, stdout=subprocess.PIPE) as consumer:
        assert consumer.stdout is not None
        while chunk := consumer.stdout.read(1 << 20):
            digest.update(chunk)
    method.check_output("the consumer's exit code", 0, consumer.returncode)
    return digest.hexdigest()


def check_content(source: Any, destination: Any, topic: str) -> None:
    """The topic has no gaps, so MirrorMaker 2 arrives at the same offsets too."""
    for partition in range(PARTITIONS):
        method.check_output(f"the digest of {topic}-{partition} in the copy",
                            *(digest_partition(broker, topic, partition) for broker in (source, destination)))


def await_copy(copier: Server, destination: Any, topic: str, records: int) -> None:
    def is_copied() -> bool:
        copier.check_alive()
        exists = topic in machine.command_line(destination, "topic", "list").split()
        return exists and count_records(destination, topic) >= records

    machine.until(f"{topic} is copied", is_copied, seconds=machine.PROGRAM_SECONDS, interval=0.5)
    method.check_output("records in the copy", records, count_records(destination, topic))


def measure(who: str, folder: Path, repeats: int) -> tuple[float, float]:
    """Megabytes per processor second, and the peak memory in megabytes."""
    write_input(path := folder / "orders.json")
    with machine.Broker("moldau", folder / "a") as source, machine.Broker("moldau", folder / "b") as destination:
        copier = (Mirror(folder, "mirror", source.bootstrap, destination.bootstrap, "--keep-offsets") if who == OURS
                  else MirrorMaker(folder, source, destination))
        for topic in ("bench-warm", "bench-measured"):
            machine.make_topic(source, topic, PARTITIONS)
        fill(source, "bench-warm", path, repeats)
        try:
            await_copy(copier.launch(), destination, "bench-warm", repeats * DISTINCT_RECORDS)
            before = machine.cpu_seconds(copier.pid)
            fill(source, "bench-measured", path, repeats)
            await_copy(copier, destination, "bench-measured", repeats * DISTINCT_RECORDS)
            seconds, memory_mb = machine.cpu_seconds(copier.pid) - before, copier.memory_mb("VmHWM")
        finally:
            copier.kill()
        check_content(source, destination, "bench-measured")
        stored_bytes = sum(file.stat().st_size for file in source.data.glob("bench-measured-*/*.log"))
    return stored_bytes / 1e6 / seconds, memory_mb


def main() -> int:
    parser = make_parser(__doc__)
    parser.add_argument("--records", type=int, help="of each of the two topics, in steps of 20,000; default: 2 million")
    options = parser.parse_args()
    repeats = max((options.records or (DISTINCT_RECORDS if options.quick else RECORDS)) // DISTINCT_RECORDS, 1)
    bench = Figures(options)
    bench.peers = (THEIRS,)

    def run_pass(who: str) -> dict[str, float]:
        with machine.disk_folder() as folder:
            return dict(zip(ROWS, measure(who, folder, repeats), strict=True))

    return bench.run(lambda: bench.measure([OURS, THEIRS], run_pass))


if __name__ == "__main__":
    sys.exit(main())
