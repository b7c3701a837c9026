"""Measures memory, descriptors and disk use, and decides whether a series of measurements is flat."""

import contextlib
import os
import statistics
from collections.abc import Sequence
from pathlib import Path

MEMORY, DESCRIPTORS, DISK = "memory in MiB", "descriptors", "disk in MiB"
# A series may rise by this much, plus a share of its first level.
SLACK = {MEMORY: 4, DESCRIPTORS: 10, DISK: 16}
SLACK_SHARE = 0.1
# A single rise may be this many times as large: an allocator keeps its peak, and a process may take over work.
SINGLE_RISE_FACTOR = 4
MIN_SAMPLES = 30


def memory_mib(pid: int) -> float:
    """Without mapped files, which the kernel reclaims as it likes."""
    fields = dict(line.split(":", 1) for line in Path(f"/proc/{pid}/status").read_text().splitlines())
    return sum(int(fields[name].split()[0]) for name in ("RssAnon", "RssShmem", "VmSwap")) / 1024


def descriptor_count(pid: int) -> int:
    return len(os.listdir(f"/proc/{pid}/fd"))


def disk_mib(folder: Path) -> float:
    blocks = 0
    for parent, _, names in os.walk(folder):
        for name in names:
            with contextlib.suppress(FileNotFoundError):
                blocks += os.stat(f"{parent}/{name}").st_blocks
    return blocks / 2048


def levels_of(series: Sequence[float]) -> list[float]:
    """The median of each third, which ignores the peaks during faults."""
    assert len(series) >= MIN_SAMPLES, f"{len(series)} measurements are too few"
    return [statistics.median(series[len(series) * third // 3:len(series) * (third + 1) // 3]) for third in range(3)]


def grows(resource: str, series: Sequence[float]) -> bool:
    first, middle, last = levels_of(series)
    allowed = SLACK[resource] + SLACK_SHARE * first
    return min(middle - first, last - middle) > allowed / 2 or last - first > SINGLE_RISE_FACTOR * allowed
