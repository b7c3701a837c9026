"""Today's connectors go on from each release's recorded offsets, against the recorded state of their servers."""

import tempfile
import unittest
from pathlib import Path

from tests.upgrade import recording, releases
from tests.upgrade.server_deployment import ServerDeployment


class Servers(unittest.TestCase):
    def test_connectors_go_on_without_loss_or_repetition(self):
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        notes = {release: recording.unpack(recording.archive_path(release, "servers"), "stopped", folder / release.name)
                 for release in releases.RELEASES if recording.archive_path(release, "servers").exists()}
        self.assertTrue(notes, "there is no recording")
        for release in notes:
            with self.subTest(release.name):
                deployment = ServerDeployment()
                deployment.folder = folder / release.name
                try:
                    self.go_on(deployment, release, notes[release])
                finally:
                    self.assertTrue(deployment.doCleanups())

    def go_on(self, deployment, release, notes):
        deployment.configure(release, releases.current_product())
        recording.recall_states(deployment.pipelines, notes)
        deployment.node.start()
        for pipeline in deployment.pipelines:
            pipeline.restore_server()
            pipeline.start()
        deployment.exercise_pipelines()


if __name__ == "__main__":
    unittest.main()
