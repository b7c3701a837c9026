"""For a release MOLDAU_RELEASE whose recordings aren't committed: builds it, records it, and opens the result."""

import os
import subprocess
import sys
import tempfile
import unittest

from tests.upgrade import releases
from tests.upgrade.server_deployment import ServerDeployment


class Unrecorded(unittest.TestCase):
    def test_todays_build_goes_on_from_a_new_recording(self):
        release = releases.find(os.environ["MOLDAU_RELEASE"])
        environment = os.environ | {"MOLDAU_RECORDINGS": self.enterContext(tempfile.TemporaryDirectory())}
        steps = [("record", release.name), ("test_recordings", "-v")]
        if release.version >= ServerDeployment.since:
            steps.append(("test_servers", "-v"))
        # Each step needs servers of its own, which last as long as their process.
        for module, argument in steps:
            done = subprocess.run([sys.executable, "-B", "-m", f"tests.upgrade.{module}", argument], env=environment)
            self.assertEqual(done.returncode, 0, module)


if __name__ == "__main__":
    unittest.main()
