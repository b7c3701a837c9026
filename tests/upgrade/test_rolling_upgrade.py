"""Builds the last release, and upgrades its running cluster to today's build, node by node and under traffic."""

import os
import unittest
from unittest import mock

from testbed.tool import run

from tests.upgrade import releases
from tests.upgrade.deployment import Deployment
from tests.upgrade.streams_group_state import StreamsGroup
from tests.upgrade.traffic import Traffic


class RollingUpgrade(Deployment):
    def wait_until_healthy(self, product):
        """The guide's check before each step."""
        with mock.patch.dict(os.environ, MOLDAU_BIN=str(product.program)):
            def check_health():
                return run("cluster", "health", bootstrap=self.bootstrap)

            self.until("the cluster is healthy", lambda: check_health().code == 0, details=lambda: check_health().out)

    def test_all_state_survives_an_upgrade_node_by_node(self):
        release, new = releases.RELEASES[-1].ensure(), releases.current_product()
        self.configure(release, release.product)
        traffic = Traffic(self)
        self.cluster_states += [StreamsGroup(self), traffic]
        self.start_cluster()
        self.create_states()
        self.exercise_programs()
        for node in self.cluster:
            self.wait_until_healthy(new)
            # The new version also has to recover from a crash of the old one.
            if node is self.cluster[0]:
                node.kill()
            else:
                self.end(node)
            traffic.check()
            with mock.patch.dict(os.environ, MOLDAU_BIN=str(new.program)):
                node.start()
            self.assertEqual(os.readlink(f"/proc/{node.pid}/exe"), str(new.program.resolve()))
            self.wait_until_healthy(new)
            # With the released tool, as scripts would.
            self.exercise(self.cluster_states)
        # First the released worker and programs on the new cluster, and then today's.
        self.exercise_programs()
        self.use(new)
        self.exercise(self.cluster_states)
        self.exercise_programs()
        self.finish_states()


if __name__ == "__main__":
    unittest.main()
