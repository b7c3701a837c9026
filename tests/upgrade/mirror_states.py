"""Both kinds of mirror, from a node of the released version into the cluster that is upgraded."""

import os
from typing import Any

from testbed.acls import AUTHORIZER
from testbed.mirror import Mirror
from testbed.tool import Done, run

from tests.upgrade.ports import PLAIN_SOURCE_PORT, STANDBY_SOURCE_PORT
from tests.upgrade.state import State


class Copies(State):
    since = (0, 5)
    source_port = 0

    def start_source(self) -> None:
        self.source = self.test.single_node(self.folder / "source", self.source_port, AUTHORIZER).start()
        self.mirror_words = ("mirror", self.source.bootstrap, self.test.bootstrap)

    def at_source(self, *words: object, stdin: str = "") -> Done:
        done: Done = self.test.tool(self.source, *words, stdin=stdin)
        return done

    def send(self, topic: str) -> None:
        self.at_source("produce", topic, "-K", ":", "-z", "zstd", "-H", "origin=test",
                       stdin="".join(f"k{number}:{number}\n" for number in self.next_numbers()))

    def expect_same_records(self, topic: str, mirror: Mirror) -> None:
        """The lines have the offsets, so a repeated or missing record changes them."""
        originals = sorted(self.at_source("consume", topic, "-e", "--json").lines)
        self.test.assertTrue(originals)
        self.expect(lambda: sorted(run("consume", topic, "-e", "--json", bootstrap=self.test.bootstrap).lines), originals,
                    mirror.log_tail)

    def new_mirror(self, *words: object) -> Mirror:
        mirror = Mirror(self.folder, *self.mirror_words, *words)
        self.test.addCleanup(mirror.kill)
        return mirror


class PlainMirror(Copies):
    """Each round resumes twice: from committed positions, and after a run that was killed before its commit."""

    source_port = PLAIN_SOURCE_PORT

    def create(self) -> None:
        self.start()
        self.at_source("topic", "create", "clicks", "replaced", "-p", 2)
        self.send("replaced")
        self.tool(*self.mirror_words, "-t", "replaced", "--once")

    def start(self) -> None:
        self.start_source()
        self.mirror = self.new_mirror("-t", "clicks", "--commit-interval", 3_600_000)

    def advance(self) -> None:
        self.send("clicks")
        self.tool(*self.mirror_words, "-t", "clicks", "--once")
        self.send("clicks")
        self.mirror.launch()

    def check(self) -> None:
        self.expect_same_records("clicks", self.mirror)
        self.mirror.check_alive()
        self.mirror.kill()

    def stop(self) -> None:
        self.test.end(self.source)

    def finish(self) -> None:
        """Only the released version has stored this topic's positions. They must not apply to a new topic of its name."""
        copied = sorted(self.read("replaced"))
        self.at_source("topic", "delete", "replaced")
        self.at_source("topic", "create", "replaced", "-p", 2)
        for _ in range(2):
            self.send("replaced")
        done = run(*self.mirror_words, "-t", "replaced", "--once")
        self.test.assertNotEqual(done.code, 0)
        self.test.assertIn("--restart", done.err)
        self.test.assertEqual(sorted(self.read("replaced")), copied)


class Standby(Copies):
    """`--keep-offsets`. The released mirror runs while the nodes are upgraded. Then the new one replaces it."""

    remembered = ("count", "promoted", "committed", "reader")
    source_port = STANDBY_SOURCE_PORT

    def create(self) -> None:
        self.start_source()
        self.at_source("topic", "create", "standby", "promoted")
        self.send("promoted")
        # Only a copy that keeps offsets can begin above 0.
        self.send("standby")
        self.at_source("topic", "delete-records", "standby", "0:5")
        self.start_mirror()
        self.expect_same_records("promoted", self.mirror)
        self.promote("-t", "promoted")
        self.promoted = self.read("promoted")
        self.committed = 5
        self.reader = ""

    def start(self) -> None:
        self.start_source()
        self.start_mirror()

    def start_mirror(self) -> None:
        self.mirror = self.new_mirror("--keep-offsets", "--commit-interval", 500, "--refresh-interval", 500).start()
        self.program = os.environ["MOLDAU_BIN"]

    def stop(self) -> None:
        self.test.end(self.mirror)
        self.test.end(self.source)

    def promote(self, *words: str) -> None:
        self.tool("mirror", "promote", *self.mirror_words[1:], *words)

    def advance(self) -> None:
        if self.program != os.environ["MOLDAU_BIN"]:
            self.mirror.kill()
        self.send("standby")
        self.committed += 10
        self.at_source("group", "reset", "billing", "-t", "standby", "--to", self.committed, "--execute")
        # The mirror revokes only ACLs that its state lists as copied.
        if self.reader:
            self.at_source("acl", "remove", self.reader, "--consumer", "-t", "standby", "-g", "billing")
        self.reader = f"User:reader{self.count}"
        self.at_source("acl", "add", self.reader, "--consumer", "-t", "standby", "-g", "billing")
        # A promoted topic takes its own records, and no more of the source's.
        self.send("promoted")
        self.promoted.append(f"own {self.count}")
        self.produce("promoted", self.promoted[-1:])
        if self.program != os.environ["MOLDAU_BIN"]:
            self.start_mirror()

    def copied_offsets(self) -> Any:
        done = run("--output", "json", "group", "describe", "billing", bootstrap=self.test.bootstrap)
        return [row["committed"] for row in done.json[0]["partitions"]] if done.code == 0 else done.err

    def copied_readers(self) -> set[str]:
        return {word for word in self.tool("acl", "list").out.split() if word.startswith("User:reader")}

    def check(self) -> None:
        self.expect_same_records("standby", self.mirror)
        self.expect(self.copied_offsets, [self.committed], self.mirror.log_tail)
        self.expect(self.copied_readers, {self.reader}, self.mirror.log_tail)
        self.expect(lambda: [row[1:3] for row in self.tool("mirror", "status").rows if row[:1] == ["standby"]],
                    [["mirroring", "0"]], self.mirror.log_tail)
        self.test.assertIn("read-only mirror", run("produce", "standby", stdin="x\n", bootstrap=self.test.bootstrap).err)
        self.test.assertEqual(self.read("promoted"), self.promoted)

    def finish(self) -> None:
        self.promote("--all")
        self.test.assertEqual(self.mirror.wait_for_exit(), 0, self.mirror.log_tail())
        self.produce("standby", ["own"])
        values = [*self.at_source("consume", "standby", "-e", "-o", self.committed).lines, "own"]
        self.test.assertEqual(self.read("standby", "-g", "billing", "-f", "%o %s\\n"),
                              [f"{offset} {value}" for offset, value in enumerate(values, self.committed)])


KINDS = (PlainMirror, Standby)
