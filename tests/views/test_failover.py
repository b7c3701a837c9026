"""Distributed workers take over a lost worker's view."""

import os
import signal
from typing import ClassVar

from view_cases import ViewTest, row

from testbed.process import child_processes
from testbed.waiting import wait_until


class Failover(ViewTest):
    group = "workers"
    worker_properties: ClassVar = {"session.timeout.ms": 6000, "heartbeat.interval.ms": 500,
                                   "scheduled.rebalance.max.delay.ms": 0}

    def test_a_frozen_worker_loses_its_view_and_does_no_harm_when_it_wakes(self):
        self.send("steps", [row(n=1)])
        self.create("walked", "SELECT sum(n) AS n FROM steps")
        former = self.worker
        frozen = [former.pid, *child_processes(former.pid)]
        for process in frozen:
            os.kill(process, signal.SIGSTOP)
        try:
            self.send("steps", [row(n=2)])
            self.use(self.start_worker())
            self.expect("walked", [(3,)])
        finally:
            for process in frozen:
                os.kill(process, signal.SIGCONT)
        wait_until("the former process ends", lambda: frozen[1] not in child_processes(former.pid))
        self.send("steps", [row(n=4)])
        wait_until("the view goes on", lambda: self.current("walked") == [(7,)], details=lambda: self.task("walked"))
        self.wait_for_state("walked", "RUNNING")
        self.assertEqual([value["n"] for _, value in self.changes("walked")], [1, 3, 7])
