"""Today's build opens the recorded deployment of the release MOLDAU_RELEASE, and goes on from it."""

import os
import unittest

from tests.upgrade import contents, recording, releases
from tests.upgrade.deployment import Deployment


class Recordings(Deployment):
    maxDiff = None

    def open_and_go_on(self, moment):
        release = releases.find(os.environ["MOLDAU_RELEASE"])
        notes = recording.unpack(recording.archive_path(release, "cluster"), moment, self.folder)
        self.configure(release, releases.current_product())
        recording.recall_states(self.states, notes)
        self.start_cluster()
        for name, found in contents.describe_contents(self.bootstrap).items():
            self.assertEqual(found, notes["contents"][name], name)
        for state in self.states:
            state.start()
        self.exercise(self.cluster_states)
        self.exercise_programs()

    def test_a_stopped_deployment_has_its_contents_and_goes_on(self):
        self.open_and_go_on("stopped")

    def test_a_killed_deployment_has_its_contents_and_goes_on(self):
        self.open_and_go_on("killed")
        self.finish_states()


if __name__ == "__main__":
    unittest.main()
