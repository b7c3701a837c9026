"""Files that the `moldau` command has written, or has accepted."""

import os
from unittest import mock

from testbed.tool import Done, run

from tests.upgrade.state import State


class Profile(State):
    """It has the login of the first user of cluster_states.Access, who may see only one topic."""

    since = (0, 7)

    def run_with_profiles(self, *words: object, stdin: str = "") -> Done:
        with mock.patch.dict(os.environ, XDG_CONFIG_HOME=str(self.folder)):
            os.environ.pop("MOLDAU_PROFILE", None)
            done = run(*words, stdin=stdin)
        self.test.assertEqual(done.code, 0, done.err)
        return done

    def create(self) -> None:
        self.run_with_profiles("profile", "set", "shop", "-b", self.test.secure_bootstrap, "--user", "user0", "-X",
                               "security.protocol=SASL_PLAINTEXT", stdin="pässword 0\n")

    def check(self) -> None:
        self.test.assertEqual([row[0] for row in self.run_with_profiles("topic", "list").rows], ["records"])


class Exports(State):
    """A topic's description from `export`, and its records from `consume --json`."""

    since = (0, 7)

    def create(self) -> None:
        self.create_topic("exported", "-c", "max.message.bytes=500000", partitions=2)
        self.produce("exported", (f"k{number}:ž{number}" for number in range(10)), "-K", ":", "-H", "origin=test")
        (self.folder / "topic.yaml").write_text(self.tool("export", "topic:exported").out)
        (self.folder / "records.json").write_text(self.tool("consume", "exported", "-e", "--json").out)

    def advance(self) -> None:
        self.count += 1
        self.create_topic(f"imported-{self.count}", partitions=2)
        self.tool("produce", f"imported-{self.count}", "--json", stdin=(self.folder / "records.json").read_text())

    def check(self) -> None:
        self.tool("diff", self.folder / "topic.yaml")
        imported, exported = (sorted(self.read(topic, "-f", "%p %o %T %k %s %h\\n"))
                              for topic in (f"imported-{self.count}", "exported"))
        self.test.assertEqual(imported, exported)


class BoundFolder(State):
    """What the release has applied needs no change, and the binding still limits the folder."""

    since = (0, 8)

    def write_topic(self, name: str) -> None:
        (self.folder / f"{name}.yaml").write_text(
            f"apiVersion: kafka.strimzi.io/v1\nkind: KafkaTopic\nmetadata:\n  name: {name}\nspec:\n  partitions: 1\n")

    def create(self) -> None:
        (self.folder / "moldau.yaml").write_text("apiVersion: moldau/v1\nkind: FolderBinding\nspec:\n"
                                                 f"  cluster: {self.test.cluster[0].cluster_id()}\n  scope: [team-*]\n")
        self.write_topic("team-0")
        self.tool("apply", self.folder)

    def advance(self) -> None:
        self.tool("diff", self.folder, "--prune", "all")
        (self.folder / f"team-{self.count}.yaml").unlink()
        self.count += 1
        self.write_topic(f"team-{self.count}")
        self.tool("apply", self.folder, "--prune", "all")

    def check(self) -> None:
        self.expect(lambda: [row[0] for row in self.tool("topic", "list").rows if row[0].startswith("team-")],
                    [f"team-{self.count}"])
        self.write_topic("foreign")
        refused = run("apply", self.folder, bootstrap=self.test.bootstrap)
        (self.folder / "foreign.yaml").unlink()
        self.test.assertEqual(refused.code, 2, refused.out + refused.err)
        self.test.assertIn("scope", refused.err)


KINDS = (Profile, Exports, BoundFolder)
