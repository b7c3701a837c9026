"""Loads and runs the image with a real Podman. Needs root. image.py names the variables that save the builds."""

import json
import unittest

from testbed.node import TEMPORARY_FOLDER
from testbed.waiting import wait_until

from tests.platforms.image import IMAGE_NAME, find_or_build_image
from tests.platforms.podman import Podman


class Image(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.podman = cls.enterClassContext(Podman()).start()
        cls.loaded = cls.podman.run("podman", "load", "--input", find_or_build_image(cls.podman.folder) / "moldau.oci.tar")

    def setUp(self):
        self.addCleanup(self.podman.run, "podman", "rm", "--all", "--force", "--time=0")

    def start(self, *words):
        # The "host" is the test's own network namespace.
        self.podman.run("podman", "run", "--detach", "--replace", "--name=node", "--network=host", "--read-only",
                        "--cap-drop=ALL", *words)
        wait_until("the node is healthy",
                   lambda: self.podman.try_run("podman", "exec", "node", "moldau-container", "health").returncode == 0,
                   interval=1, details=self.log)

    def log(self):
        return self.podman.run("podman", "logs", "node")

    def shell(self, script):
        return self.podman.run("podman", "exec", "node", "bash", "-eo", "pipefail", "-c", script)

    def test_the_oci_archive_has_the_images_name(self):
        self.assertIn(f"Loaded image: {IMAGE_NAME}\n", self.loaded)

    def test_moldau_start_reads_the_variables_and_shares_the_volume_of_the_default_command(self):
        volume = "--volume=kafka:/var/lib/kafka/data"
        self.start(volume, "--env=KAFKA_NUM_PARTITIONS=3", "moldau", "moldau", "start", "--port", "19092")
        self.assertIn("PLAINTEXT on every address, port 19092; clients are sent to localhost:19092", self.log())
        self.shell("echo kept | moldau -b localhost:19092 produce orders")
        self.podman.run("podman", "stop", "--time=60", "node")

        self.start(volume, "moldau")
        self.assertEqual(self.shell("moldau consume orders -e"), "kept\n")
        report = self.shell("/opt/kafka/bin/kafka-log-dirs.sh --bootstrap-server localhost:9092 --describe | tail -n 1")
        directory, = json.loads(report)["brokers"][0]["logDirs"]
        self.assertEqual((directory["logDir"], len(directory["partitions"])), ("/var/lib/kafka/data", 3))

    def test_moldau_start_in_a_working_folder_keeps_its_data_there(self):
        self.start("--volume=own:/kafka/data", "--workdir=/kafka/data", "moldau", "moldau", "start")
        self.assertIn("data in /kafka/data/moldau-data", self.log())

    def test_sql_works_with_a_read_only_root_and_any_user_id(self):
        self.start("--user=12345:0", "moldau")
        self.shell("moldau topic create numbers; moldau sql 'SELECT range AS n FROM range(1000)' --into numbers")
        self.assertEqual(self.shell("moldau sql --output csv 'SELECT sum(n) AS total FROM numbers'"), "total\n499500\n")

    def test_a_volume_below_tmp_is_no_temporary_folder(self):
        self.start("--volume=logs:/tmp/kraft-combined-logs", "moldau")
        self.assertIn("data in /tmp/kraft-combined-logs", self.log())
        self.assertNotIn(TEMPORARY_FOLDER, self.log())
