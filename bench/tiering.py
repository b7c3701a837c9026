"""The rows tiered.read and tiered.produce of `./dev bench cluster`: three nodes, and MinIO on the same disk."""

import subprocess
import time
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any

from bench import machine, method
from bench.figures import OURS, Figures
from testbed.servers.minio import ACCESS_KEY, REGION, SECRET_KEY, Minio

READ_ROW, PRODUCE_ROW = "tiered.read", "tiered.produce"
CURL, UNTIERED = "curl", "untiered"
BUCKET = "bench"
MB = 1 << 20
RECORD_BYTES = 1024
READ_RECORDS, PRODUCED_RECORDS = 1_000_000, 1_500_000
PARTITIONS = 8
SEGMENT_BYTES = 32 * MB


class TieredCluster:
    def __init__(self, cluster: Any, minio: Minio, divisor: int) -> None:
        self.cluster = cluster
        self.minio = minio
        self.divisor = divisor
        self.segment_bytes = SEGMENT_BYTES // divisor

    def segments(self, topic: str) -> dict[str, int]:
        return {key: size for key, size in self.minio.sizes(BUCKET, "").items()
                if f"/{topic}-" in key and key.endswith(".log")}

    def fill(self) -> None:
        """A topic of one partition whose records are in the store alone."""
        machine.make_topic(self.cluster, "history", 1, len(self.cluster.nodes), remote_storage_enable="true",
                           segment_bytes=4 * self.segment_bytes, local_retention_ms=2000)
        machine.loop("alone", self.cluster, "history", 1, RECORD_BYTES, READ_RECORDS // self.divisor)
        last_segment = [f"{READ_RECORDS // self.divisor:020}.log"]
        machine.until("no record is local", lambda: all(
            [file.name for file in node.data.glob("history-0/*.log")] == last_segment
            for node in self.cluster.nodes), interval=0.5)

    def read(self, who: str) -> dict[str, float]:
        """Megabytes of segments a second. They are eight times the brokers' cache."""
        segments = self.segments("history")
        if who == OURS:
            done = machine.loop("consume", self.cluster, "history", 1, RECORD_BYTES, READ_RECORDS // self.divisor)
            return {READ_ROW: sum(segments.values()) / 1e6 / done["seconds"]}
        downloads = [part for key in segments for part in ("-o", "/dev/null", f"{self.minio.url}/{BUCKET}/{key}")]
        began = time.monotonic()
        sizes = subprocess.run(["curl", "-sSf", "--noproxy", "*", "--aws-sigv4", f"aws:amz:{REGION}:s3", "-u",
                                f"{ACCESS_KEY}:{SECRET_KEY}", "-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD", "-w",
                                "%{size_download}\\n", *downloads], check=True, capture_output=True, text=True).stdout
        seconds = time.monotonic() - began
        method.check_output("the bytes that curl has downloaded", list(segments.values()), list(map(int, sizes.split())))
        return {READ_ROW: sum(segments.values()) / 1e6 / seconds}

    def produce(self, who: str) -> dict[str, float]:
        """Records a second. `tiered.uploaded_share` is the part that had reached the store when the producer ended."""
        count = PRODUCED_RECORDS // self.divisor
        with machine.passing_topic(self.cluster, PARTITIONS, len(self.cluster.nodes), segment_bytes=self.segment_bytes,
                                   remote_storage_enable=str(who == OURS).lower()) as topic:
            machine.prime(self.cluster, topic, PARTITIONS)
            machine.touch_memory(4 * count * RECORD_BYTES // MB)
            seconds = machine.loop("alone", self.cluster, topic, PARTITIONS, RECORD_BYTES, count)["seconds"]
            uploaded = sum(self.segments(topic).values())
            method.check_output("records in the topic", count + PARTITIONS, machine.count_records(self.cluster, topic))
        machine.until("the objects are deleted", lambda: not self.segments(topic), interval=0.5)
        share = {"tiered.uploaded_share": uploaded / (count * RECORD_BYTES)} if who == OURS else {}
        return {PRODUCE_ROW: count / seconds, **share}


def measure(bench: Figures, folder: Path, make_cluster: Callable[[Path, Mapping[str, str]], Any]) -> None:
    if not bench.wanted(READ_ROW, PRODUCE_ROW):
        return
    minio = Minio(folder / "minio")
    properties = {"remote.log.storage.system.enable": "true", "moldau.tiering.url": f"s3://{BUCKET}",
                  # A pass is shorter than the default of 30 s, and must have uploads beside it.
                  "remote.log.manager.task.interval.ms": "200",
                  **{f"rsm.config.{name}": value for name, value in minio.access.items()}}
    with bench.attempt("tiered"):
        try:
            minio.start().call("PUT", f"/{BUCKET}")
            with make_cluster(folder / "tiered", properties) as cluster:
                tiered = TieredCluster(cluster, minio, 20 if bench.options.quick else 1)
                if bench.wanted(PRODUCE_ROW):
                    bench.measure([UNTIERED, OURS], tiered.produce)
                if bench.wanted(READ_ROW):
                    tiered.fill()
                    bench.measure([CURL, OURS], tiered.read, warm=[CURL, OURS], settle=[READ_ROW])
        finally:
            minio.kill()
