"""Records the stored data of releases, for test_recordings.py and test_servers.py. It builds them, and needs root.

    PYTHONPATH=testing/python:. python3 tests/upgrade/run.py record [--only cluster|servers] 0.9
"""

import argparse
import os
import socket
import tempfile
import unittest
from pathlib import Path

from confluent_kafka import OFFSET_BEGINNING, TopicPartition
from confluent_kafka.admin import AlterConfigOpType, ConfigEntry, ConfigResource

from tests.upgrade import contents, recording, releases
from tests.upgrade.cluster_states import Journal
from tests.upgrade.deployment import FOREVER_MS, SNAPSHOT_BYTES, Deployment
from tests.upgrade.server_deployment import ServerDeployment

# What replaces a topic's own setting, such as the retention of a window's changelog.
LASTING_SETTINGS = {"retention.ms": "-1", "delete.retention.ms": str(FOREVER_MS)}


def remove_expiry(bootstrap: str) -> None:
    admin = contents.admin_client(bootstrap)
    for topic, settings in contents.topic_settings(admin).items():
        changes = [ConfigEntry(name, value, incremental_operation=AlterConfigOpType.SET)
                   for name, value in LASTING_SETTINGS.items() if settings.get(name, value) != value]
        if changes:
            resource = ConfigResource("topic", topic, incremental_configs=changes)
            admin.incremental_alter_configs([resource])[resource].result()


class ClusterRecorder(Deployment):
    """The deployment is stopped and saved. It then runs again, and is killed and saved."""

    def record(self, release: releases.Release, moments: Path) -> None:
        self.configure(release, release.product)
        # With a secured listener, releases 0.6 to 0.8 can't restart from a snapshot of the metadata.
        self.set_snapshot_bytes(None)
        self.start_cluster()
        self.create_states()
        for _ in range(2):
            self.exercise_programs()
        self.save(moments / "stopped")

        self.set_snapshot_bytes(SNAPSHOT_BYTES)
        self.start_cluster()
        for state in self.states:
            state.start()
        self.kills = True
        self.exercise(self.cluster_states)
        if self.pipelines:
            self.kill_worker_after_its_commits()
        self.exercise(self.programs)
        self.save(moments / "killed")

    def set_snapshot_bytes(self, size_bytes: int | None) -> None:
        for node in self.cluster:
            node.properties["metadata.log.max.record.bytes.between.snapshots"] = size_bytes
            node.write_config()

    def source_offsets(self) -> dict[bytes, bytes]:
        partitions = [TopicPartition("connect-offset", number, OFFSET_BEGINNING) for number in range(2)]
        return {record.key(): record.value() for records in contents.read_records(self.bootstrap, partitions).values()
                for record in records if b"-source" in record.key() and b"moldau" not in record.key()}

    def kill_worker_after_its_commits(self) -> None:
        """An earlier kill would rightly repeat records of the connectors that promise at-least-once."""
        earlier = self.source_offsets()
        self.exercise_pipelines()
        self.until("the sources have committed", lambda: not earlier.items() & self.source_offsets().items(),
                   details=self.source_offsets)
        self.wait_for_commits("connect-file-sink")
        self.end(self.worker)

    def wait_until_programs_have_left(self) -> None:
        """Otherwise each test would wait for the killed programs' sessions. member_states.py records live members."""
        admin = contents.admin_client(self.bootstrap)

        def busy_groups() -> list[str]:
            return [group.group_id for group in admin.list_consumer_groups().result().valid
                    if group.state.name != "EMPTY" and not group.group_id.endswith("Member")]

        self.until("the programs have left their groups", lambda: not busy_groups(), interval=1, details=busy_groups)

    def save(self, target: Path) -> None:
        for state in self.states:
            state.stop()
        self.wait_until_programs_have_left()
        remove_expiry(self.bootstrap)
        journals = [state for state in self.states if isinstance(state, Journal) and self.kills]
        self.exercise(journals)
        found = contents.describe_contents(self.bootstrap)
        for node in self.cluster:
            self.end(node)
        for journal in journals:
            journal.lose_last_write()
        recording.save_moment(self.folder, target, self.states, contents=found)


class ServerRecorder(ServerDeployment):
    def record(self, release: releases.Release, moments: Path) -> None:
        self.configure(release, release.product)
        self.node.start()
        for pipeline in self.pipelines:
            pipeline.start_server()
            pipeline.create()
        self.exercise_pipelines()
        self.assertEqual(self.node.stop(), 0, self.node.log_tail())
        for pipeline in self.pipelines:
            pipeline.save_server()
        recording.save_moment(self.folder, moments / "stopped", self.pipelines)


RECORDERS = {"cluster": ClusterRecorder, "servers": ServerRecorder}


def record(release: releases.Release, name: str) -> None:
    recorder = RECORDERS[name]()
    recorder.setUp()
    try:
        with tempfile.TemporaryDirectory() as moments:
            recorder.record(release, Path(moments))
            recording.pack(Path(moments), recording.archive_path(release, name))
    finally:
        recorder.doCleanups()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--only", choices=RECORDERS)
    parser.add_argument("releases", nargs="+", choices=[release.name for release in releases.RELEASES])
    options = parser.parse_args()
    chosen = [releases.find(name).ensure() for name in options.releases]
    # RocksDB writes the host's name into its files.
    os.unshare(os.CLONE_NEWUTS)
    socket.sethostname("localhost")
    try:
        for release in chosen:
            for name in [options.only] if options.only else RECORDERS:
                if name == "cluster" or release.version >= ServerDeployment.since:
                    record(release, name)
    finally:
        unittest.doModuleCleanups()


if __name__ == "__main__":
    main()
