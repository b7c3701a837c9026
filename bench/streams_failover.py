"""A standby takes over from a killed instance: a part of `./dev bench streams`.

`streams.failover` is the time in ms from the survivor's new assignment until the broker appends its first result.
`streams.failover.since_kill` counts from the kill, and so includes the session timeout.
"""

import contextlib
import shutil
import time
from pathlib import Path
from typing import Any

from bench import machine, method
from bench.figures import OURS, Figures
from bench.streams_passes import bench_streams, write_properties

ROW, SINCE_KILL_ROW = ROWS = ("streams.failover", "streams.failover.since_kill")
KEYS = 1_000_000
ROW_BYTES = 1000
# Each round changes one key in so many, both before the kill and after it.
CHANGED_DIVISOR = 50
INPUT, OUTPUT = "failover-input", "failover-output"
PROPERTIES = {"application.id": "failover", "replication.factor": 1, "num.standby.replicas": 1, "commit.interval.ms": 1000,
              "processing.guarantee": "at_least_once",
              "session.timeout.ms": 6000, "heartbeat.interval.ms": 500}
WAIT_SECONDS = 120
# Instances update their standbys' lag once a second.
SETTLE_SECONDS = 2


def ask(instance: machine.Resident, command: str) -> dict[str, Any]:
    """Starts the instance if it isn't running."""
    return instance.ask(command, timeout=WAIT_SECONDS)


class Failover:
    """Two instances with one task. The killed one starts again with its folder, and is the next round's standby."""

    def __init__(self, keys: int, broker: machine.Broker, folder: Path, stack: contextlib.ExitStack) -> None:
        self.keys = keys
        self.broker = broker
        self.written = 0
        stack.callback(machine.remove_topics, broker, "failover-")
        machine.make_topic(broker, INPUT, 1)
        machine.make_topic(broker, OUTPUT, 1, message_timestamp_type="LogAppendTime")
        self.instances: list[machine.Resident] = []
        for name in ("first", "second"):
            state, file = folder / f"failover-{name}", folder / f"failover-{name}.properties"
            write_properties(file, {**PROPERTIES, "bootstrap.servers": broker.bootstrap, "state.dir": state})
            options = {"bootstrap": broker.bootstrap, "input": INPUT, "output": OUTPUT, "row_bytes": ROW_BYTES,
                       "properties": file}
            command = [machine.release_binary("bench_streams"), "instance", *machine.flags(options)]
            stack.callback(shutil.rmtree, state, ignore_errors=True)
            self.instances.append(stack.enter_context(machine.Resident(command, folder / f"failover-{name}.log")))
        active, _ = self.wait_for_standby()
        self.increment(0, keys)
        self.wait_for_commit(active)

    def increment(self, start: int, records: int) -> None:
        bench_streams("increment", bootstrap=self.broker.bootstrap, topic=INPUT, keys=self.keys, records=records,
                      **{"from": start})
        self.written += records

    def wait_for_commit(self, instance: machine.Resident) -> None:
        machine.until("all input is committed", lambda: ask(instance, "committed")["offset"] == self.written,
                      seconds=WAIT_SECONDS)

    def wait_for_standby(self) -> tuple[machine.Resident, machine.Resident]:
        """Returns the active instance and the standby, once that has caught up."""
        unsettled_at = time.monotonic()

        def is_settled() -> bool:
            nonlocal unsettled_at
            self.instances.sort(key=lambda instance: not ask(instance, "status")["is_active"])
            active, standby = (ask(instance, "status") for instance in self.instances)
            if not (active["is_active"] and active["is_balanced"] and standby["is_standby"] and standby["is_balanced"]):
                unsettled_at = time.monotonic()
            return time.monotonic() > unsettled_at + SETTLE_SECONDS

        machine.until("the standby has caught up", is_settled, seconds=WAIT_SECONDS)
        return self.instances[0], self.instances[1]

    def kill_active(self) -> dict[str, float]:
        active, standby = self.wait_for_standby()
        rebalances = ask(standby, "status")["rebalances"]
        start, records = self.written, self.keys // CHANGED_DIVISOR
        # The first changes are in the changelog, the second may be under way at the kill, the third wait for the successor.
        self.increment(start, records)
        self.wait_for_commit(active)
        self.increment(start, records)
        killed_ms = time.time() * 1000
        active.__exit__()
        self.increment(start, records)
        machine.until("the group has rebalanced", lambda: ask(standby, "status")["rebalances"] > rebalances,
                      seconds=WAIT_SECONDS)
        assigned_ms = ask(standby, "status")["last_rebalance_ms"]
        self.wait_for_commit(standby)
        found = bench_streams("check-counts", bootstrap=self.broker.bootstrap, input=INPUT, output=OUTPUT,
                              since_ms=assigned_ms)
        method.check_output("keys with a wrong count", 0, found["wrong_keys"])
        if found["resumed_ms"] is None:
            raise method.WrongOutput("no result follows the rebalance")
        print(f"# {ROW}: {found['repeats']} of {self.written} records were processed twice", flush=True)
        return {ROW: found["resumed_ms"] - assigned_ms, SINCE_KILL_ROW: found["resumed_ms"] - killed_ms}


def measure_failover(bench: Figures, broker: machine.Broker, folder: Path) -> None:
    if not bench.wanted(*ROWS):
        return
    with bench.attempt(ROW), contextlib.ExitStack() as stack:
        failover = Failover(KEYS // 20 if bench.options.quick else KEYS, broker, folder, stack)
        bench.measure([OURS], lambda _: failover.kill_active())
