"""Views go on when their broker returns from an older copy of its disk."""

import os
import shutil
import signal
import tempfile
from pathlib import Path

from view_cases import ViewTest, row

from testbed.process import child_processes


class Restore(ViewTest):
    def copy_disk(self):
        copy = Path(self.enterContext(tempfile.TemporaryDirectory(dir=self.folder))) / "data"
        self.broker.stop()
        shutil.copytree(self.broker.data, copy)
        self.broker.start()
        return copy

    def restore_disk(self, copy):
        self.broker.stop()
        self.broker.wipe()
        copy.rename(self.broker.data)
        self.broker.start()

    def check_running_chain(self, name, restarts, misses_outage):
        self.send(name, [row(n=1)])
        self.create(f"{name}_sum", f"SELECT sum(n) AS n FROM {name}")
        self.create(f"{name}_twice", f"SELECT 2 * max(n) AS n FROM {name}_sum")
        copy = self.copy_disk()
        for _ in range(restarts):
            self.broker.restart(hard=False)
        self.send(name, [row(n=10), row(n=20)])
        self.expect(f"{name}_twice", [(62,)])
        # A client that finds no broker at all forgets its leader epochs. In a larger cluster, it keeps them.
        frozen = child_processes(self.worker.pid) if misses_outage else []
        for process in frozen:
            os.kill(process, signal.SIGSTOP)
        try:
            self.restore_disk(copy)
        finally:
            for process in frozen:
                os.kill(process, signal.SIGCONT)
        self.send(name, [row(n=100)])
        self.expect(f"{name}_sum", [(101,)])
        self.expect(f"{name}_twice", [(202,)])

    def test_running_views_go_back_with_the_broker(self):
        self.check_running_chain("steps", restarts=0, misses_outage=False)

    def test_running_views_go_on_at_a_lower_leader_epoch(self):
        self.check_running_chain("laps", restarts=2, misses_outage=True)

    def test_a_new_owner_discards_local_state_that_is_one_commit_ahead(self):
        self.send("visits", [row(n=1)])
        self.create("counted", "SELECT count(*) AS n FROM visits")
        self.pause("counted")
        copy = self.copy_disk()
        self.resume("counted")
        self.send("visits", [row(n=2)])
        self.expect("counted", [(2,)])
        self.pause("counted")
        self.restore_disk(copy)
        self.worker.ask("POST", "/connectors/counted/tasks/0/restart")
        self.send("visits", [row(n=3), row(n=4)])
        self.resume("counted")
        self.expect("counted", [(3,)])
