"""Checks that an output has every acknowledged record once, in order, while keeping only a few numbers for each partition.

A record is known by its partition and its sequence there, which counts from 0.
"""

import json
from collections import Counter
from collections.abc import Callable

PARTITIONS = 6
# The Streams application spreads each partition over this many keys, and keeps the order only within a key.
BUCKETS = 100
# fault_load's values have every size below this.
SIZE_LIMIT_BYTES = 1500


class WrongRecord(AssertionError):
    """A record is lost, repeated or changed."""


def size_of(partition: int, sequence: int) -> int:
    """The size of the value that fault_load writes."""
    return (sequence * PARTITIONS + partition) * 7919 % SIZE_LIMIT_BYTES


class Output:
    """The records that were read from one place. `parse` returns the partition, sequence and size of a line.

    Records with the same partition and the same sequence modulo `buckets` must come in order. With `is_trimmed`, the
    first records may be missing, because retention has removed them.
    """

    def __init__(self, name: str, parse: Callable[[bytes], tuple[int, int, int]], buckets: int = 1,
                 is_trimmed: bool = False) -> None:
        self.name, self.parse, self.buckets, self.is_trimmed = name, parse, buckets, is_trimmed
        self.next: dict[tuple[int, int], int] = {}
        self.counts: Counter[int] = Counter()

    def restarted(self) -> "Output":
        """For a second reading, of the records that retention has kept."""
        return Output(f"{self.name}, read again", self.parse, self.buckets, is_trimmed=True)

    def add(self, line: bytes) -> None:
        partition, sequence, size = self.parse(line)
        bucket = sequence % self.buckets
        expected = self.next.get((partition, bucket), sequence if self.is_trimmed else bucket)
        if sequence > expected:
            raise WrongRecord(f"{self.name}: record {expected} of partition {partition} is missing; {sequence} came next")
        if sequence < expected:
            raise WrongRecord(f"{self.name}: record {sequence} of partition {partition} is repeated")
        if size != size_of(partition, sequence):
            raise WrongRecord(f"{self.name}: record {sequence} of partition {partition} has changed to {size} bytes")
        self.next[partition, bucket] = sequence + self.buckets
        self.counts[partition] += 1

    def has_reached(self, counts: Counter[int]) -> bool:
        return self.counts >= counts

    def check_complete(self, acknowledged: Counter[int]) -> None:
        """Call this once nothing more can come."""
        for partition in range(PARTITIONS):
            end = acknowledged[partition]
            if not self.counts[partition]:
                raise WrongRecord(f"{self.name}: partition {partition} has no records")
            for bucket in range(self.buckets):
                following = self.next.get((partition, bucket), end if self.is_trimmed else bucket)
                if following < end:
                    raise WrongRecord(f"{self.name}: record {following} of partition {partition} is missing at the end")
                if following - self.buckets >= end:
                    raise WrongRecord(f"{self.name}: record {following - self.buckets} of partition {partition} "
                                      "was never acknowledged")


def check_offset(partition: int, sequence: int, offset: int) -> None:
    """The topic has one producer and no transactions, so any other offset means a loss or a repetition before it."""
    if offset != sequence:
        raise WrongRecord(f"record {sequence} of partition {partition} has the offset {offset}")


class Acknowledgements:
    """fault_load's journal. A batch that is retried may be acknowledged after later ones, so the order is free."""

    name = "the acknowledgements"

    def __init__(self) -> None:
        # For each partition, up to the first record that isn't acknowledged yet.
        self.counts: Counter[int] = Counter()
        self.early: set[tuple[int, int]] = set()

    def add(self, line: bytes) -> None:
        if not line.startswith(b"acknowledged "):
            raise WrongRecord(f"the producer reports: {line.decode(errors='replace')}")
        partition, sequence, offset = map(int, line.split()[2:])
        check_offset(partition, sequence, offset)
        if sequence < self.counts[partition] or (partition, sequence) in self.early:
            raise WrongRecord(f"record {sequence} of partition {partition} is acknowledged twice")
        self.early.add((partition, sequence))
        while (place := (partition, self.counts[partition])) in self.early:
            self.early.remove(place)
            self.counts[partition] += 1

    def check_complete(self) -> None:
        if self.early:
            partition, _ = min(self.early)
            raise WrongRecord(f"the producer never reported record {self.counts[partition]} of partition {partition}")


def parse_record(line: bytes) -> tuple[int, int, int]:
    """`PARTITION OFFSET KEY SIZE` of the topic."""
    partition, offset, sequence, size = map(int, line.split())
    check_offset(partition, sequence, offset)
    return partition, sequence, size


def parse_result(line: bytes) -> tuple[int, int, int]:
    """`COUNT PARTITION SEQUENCE SIZE` of the Streams application."""
    count, partition, sequence, size = map(int, line.split())
    if count != sequence // BUCKETS + 1:
        raise WrongRecord(f"Streams counted record {sequence} of partition {partition} as number {count} of its key")
    return partition, sequence, size


def parse_row(line: bytes) -> tuple[int, int, int]:
    """A row of the table, as the SQL source writes it."""
    row = json.loads(line)
    return row["part"], int(row["sequence"]), len(row["padding"])
