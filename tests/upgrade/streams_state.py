"""A Streams application with its state folder and internal topics."""

import re

from testbed.process import Server

from tests.upgrade.state import State


class Application(Server):
    def __init__(self, folder, command, product):
        super().__init__("the Streams application", folder / "log")
        self.log.unlink(missing_ok=True)
        self.command, self.product = command, product

    def launch(self):
        return self.spawn(self.command, env=self.product.environment())

    def is_ready(self):
        return "started" in self.log_text()


class WordCounts(State):
    since = (0, 2)
    WORDS = ("one", "two", "three", "four", "five")

    def create(self):
        self.create_topic("lines", partitions=2)
        self.create_topic("counts")

    def advance(self):
        self.produce("lines", (" ".join(self.WORDS) for _ in self.next_numbers()))

    def check_with(self, program, product):
        """Runs `program` on the libraries of `product` until it has counted every line."""
        has_state = (self.folder / "state").exists()
        server = self.test.cluster[0].bootstrap
        with Application(self.folder, [program, server, "counter", self.folder / "state", 100, 1],
                         product) as application:
            self.expect(lambda: dict(line.split() for line in self.read("counts", "-f", "%k %s\\n")),
                        dict.fromkeys(self.WORDS, str(self.count)), application.log_tail)
            self.test.assertEqual(application.stop(), 0, application.log_tail())
            if has_state:
                self.test.assertIsNone(re.search(r"restored \S+ \d+ 0 [1-9]", application.log_text()),
                                       "the state folder was discarded")
