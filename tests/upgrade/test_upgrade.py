"""Upgrades from the released commit MOLDAU_RELEASE to the installed build MOLDAU_BUILD. Needs confluent-kafka."""

import os
import subprocess
import unittest
from unittest import mock

from testbed.cluster import ClusterTest
from testbed.tool import run

from tests.upgrade import cluster_states, mirror_states, releases
from tests.upgrade.releases import WORD_COUNT, run_step
from tests.upgrade.streams_group_state import StreamsGroup
from tests.upgrade.two_versions import OLD, RELEASE, TwoVersions


class Upgrade(TwoVersions):
    def upgrade_programs(self):
        """First the released programs on the new cluster; then the new worker and libraries; then the new connectors."""
        word_count = RELEASE.linked(WORD_COUNT)
        self.run_programs(OLD, OLD, word_count)
        if not OLD.sonames() <= self.new.sonames():
            word_count = self.new.link(RELEASE.source / WORD_COUNT, self.folder / "word_count", "-I", RELEASE.source)
        self.run_programs(self.new, OLD, word_count)
        self.run_programs(self.new, self.new, word_count)
        for program in self.python_programs:
            program.check_restore(self.new)

    def check_mirror_is_refused(self, older):
        """Brokers before release 0.5 would let producers write to a copy."""
        with mock.patch.dict(os.environ, MOLDAU_BIN=str(self.new.program)):
            source = self.broker_on(self.folder / f"source{len(older)}", {}).start()
            done = run("mirror", source.bootstrap, self.bootstrap, "--keep-offsets")
        source.kill()
        self.assertNotEqual(done.code, 0)
        self.assertIn(f"the destination first: {', '.join(str(node.number) for node in older)}", done.err)

    def test_all_state_survives_an_upgrade_node_by_node(self):
        self.use(OLD)
        self.configure_cluster()
        self.start_all(self.cluster)
        states = self.create_states((*cluster_states.KINDS, *mirror_states.KINDS, StreamsGroup))
        if RELEASE.version == (0, 1):
            # This release saves a new start offset only with its next checkpoint, so its own restart after the kill
            # below would undo DeleteRecords too.
            self.assertEqual(self.cluster[0].stop(), 0, self.cluster[0].log_tail())
            self.cluster[0].start()
        self.exercise(states)
        if RELEASE.programs:
            self.start_programs(OLD)
        for node in self.cluster:
            self.wait_until_healthy()
            # The new version also has to recover from a crash of the old one.
            if node is self.cluster[0]:
                node.kill()
            else:
                self.assertEqual(node.stop(), 0, node.log_tail())
                # Topics with three replicas take writes while a node is away.
                states[0].advance()
            with mock.patch.dict(os.environ, MOLDAU_BIN=str(self.new.program)):
                node.start()
            self.wait_until_healthy()
            if RELEASE.version < (0, 5) and (older := self.cluster[self.cluster.index(node) + 1:]):
                self.check_mirror_is_refused(older)
            # With the released tool, as scripts would.
            self.exercise(states)
        self.use(self.new)
        self.exercise(states)
        if RELEASE.programs:
            self.upgrade_programs()
        for node in self.cluster:
            self.assertEqual(node.stop(), 0, node.log_tail())
            self.tool(node, "log", "verify", node.data)
        self.start_all(self.cluster)
        self.wait_until_healthy()
        self.exercise(states)
        for state in states:
            state.finish()


class LinkedPrograms(ClusterTest):
    """Programs that were linked against the release run on the new libraries, without being built again."""

    def setUp(self):
        super().setUp()
        RELEASE.ensure()
        self.new = releases.install_current(self.folder / "prefix")

    def test_the_libraries_keep_their_names_and_symbols(self):
        def symbols(library, skips_weak_vtables):
            """Without the weak copies of inline functions, which every program has itself."""
            rows = [line.split() for line in run_step("llvm-nm-19", "-D", "--defined-only", library).splitlines()]
            return {row[2] for row in rows
                    if row[1] != "W" and not (skips_weak_vtables and row[1] == "V" and row[2].startswith("_ZTV"))}

        # Such a build also has weak copies of the vtables of abstract classes, which the optimiser removes.
        is_unoptimised = RELEASE.options == releases.UNOPTIMISED_DEBUG
        self.assertTrue(OLD.sonames())
        self.assertLessEqual(OLD.sonames(), self.new.sonames())
        for name in OLD.sonames():
            missing = symbols(OLD.libraries / name, is_unoptimised) - symbols(self.new.libraries / name, False)
            self.assertEqual(missing, set(), name)

    def output_of(self, program, product, name):
        with mock.patch.dict(os.environ, MOLDAU_BIN=str(product.program)), self.broker_on(self.folder / name) as node:
            # The examples keep their state in the temporary folder, under a fixed name.
            return subprocess.run([program, node.bootstrap], env=product.environment() | {"TMPDIR": str(self.folder)},
                                  stdout=subprocess.PIPE, text=True, timeout=120, check=True).stdout

    def test_the_guides_examples_print_the_same(self):
        for program in (RELEASE.linked(source) for source in RELEASE.programs if source != WORD_COUNT):
            with self.subTest(program.name):
                self.assertIn(f"{self.new.libraries}/libmoldau_client",
                              run_step("ldd", program, env=self.new.environment()))
                before = self.output_of(program, OLD, f"{program.name}-old")
                self.assertTrue(before)
                self.assertEqual(self.output_of(program, self.new, f"{program.name}-new"), before)


if __name__ == "__main__":
    unittest.main()
