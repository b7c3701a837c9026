"""What long work shows on a terminal: standard error is a pseudo-terminal here."""

import os
import pty
import re
import select
import signal
import subprocess
import time
import unittest

from testbed.cases import WithBroker
from testbed.waiting import wait_until

SECONDS = 60
CLEARED = "\r\x1b[K"
BAR = r"\[#*\.+\] +\d+% \d+ records, \d+/s"


def open_pipe(path):
    """Lets whoever reads this named pipe, and waits for a writer, find it empty."""
    def has_reader():
        try:
            os.close(os.open(path, os.O_WRONLY | os.O_NONBLOCK))
        except OSError:
            return False
        return True

    wait_until(f"{path} is read", has_reader, SECONDS, interval=0.01)


def open_pipes(begun, due):
    """The tool reads one after the other. Behind the second it has been at work for long enough to show it."""
    open_pipe(begun)
    time.sleep(0.5)
    open_pipe(due)


class Terminal:
    """The tool with a terminal in front of standard error; its output goes there too, or to `out`."""

    def __init__(self, test, *words, out=None, stdin=subprocess.DEVNULL):
        self.seen = ""
        self.screen, side = pty.openpty()
        test.addCleanup(os.close, self.screen)
        self.process = subprocess.Popen([os.environ["MOLDAU_BIN"], *map(str, words)], stdin=stdin,
                                        stdout=side if out is None else out, stderr=side)
        os.close(side)
        test.addCleanup(self.process.wait)
        test.addCleanup(self.process.kill)

    def read(self, until):
        """Reads until `until()` holds, or the tool has let go of the terminal."""
        deadline = time.monotonic() + SECONDS
        while not until():
            ready, _, _ = select.select([self.screen], [], [], max(0, deadline - time.monotonic()))
            if not ready:
                raise AssertionError(f"only this was shown: {self.seen!r}")
            try:
                self.seen += os.read(self.screen, 65536).decode()
            except OSError:  # The other side is closed.
                return

    def shows(self, pattern):
        self.read(lambda: re.search(pattern, self.seen))
        return re.search(pattern, self.seen)

    def interrupt(self):
        """Ends it; all that was shown."""
        self.process.send_signal(signal.SIGINT)
        return self.end()

    def end(self):
        """Waits for its end; all that was shown."""
        self.read(lambda: False)
        code = self.process.wait(timeout=SECONDS)
        if code != 0:
            raise AssertionError(f"ended with {code}: {self.seen!r}")
        return self.seen


class Progress(WithBroker):
    def setUp(self):
        self.topic = self.id().rsplit(".", 1)[1].removeprefix("test_")
        self.ok("topic", "create", self.topic, "-p", 1)
        self.ok("produce", self.topic, stdin="".join(f"{n}\n" for n in range(5)))

    def consume(self, *words, out):
        return Terminal(self, "-b", self.broker.bootstrap, "consume", self.topic, *words, out=out)

    def file(self):
        out = open(self.folder / f"{self.topic}.txt", "w+")
        self.addCleanup(out.close)
        return out

    def test_consuming_into_a_file_shows_how_far_it_is(self):
        out = self.file()
        terminal = self.consume("-c", 10, out=out)
        self.assertTrue(terminal.shows(r"consuming \[#{15}\.{15}\]  50% 5 records, \d+/s, 0 behind"))
        self.assertTrue(terminal.interrupt().endswith(CLEARED), terminal.seen)
        out.seek(0)
        self.assertEqual(out.read(), "0\n1\n2\n3\n4\n")

    def test_consuming_for_ever_counts(self):
        terminal = self.consume(out=self.file())
        self.assertTrue(terminal.shows(r"consuming 5 records, \d+/s, 0 behind"))
        terminal.interrupt()

    def test_records_on_the_way_to_a_terminal_are_left_alone(self):
        """A pipe may end in `grep` or `less`: nothing may come between their lines."""
        terminal = self.consume(out=subprocess.PIPE)
        self.addCleanup(terminal.process.stdout.close)
        for number in range(5):
            self.assertEqual(terminal.process.stdout.readline(), f"{number}\n".encode())
        # Another record comes a poll later, when there would be something to show.
        time_of_first = time.monotonic()
        while time.monotonic() - time_of_first < 0.5:
            self.ok("produce", self.topic, stdin="more\n")
            self.assertEqual(terminal.process.stdout.readline(), b"more\n")
        self.assertEqual(terminal.interrupt(), "")

    def test_producing_that_is_interrupted_delivers_what_was_read(self):
        terminal = Terminal(self, "-b", self.broker.bootstrap, "produce", self.topic, "-X", "linger.ms=60000", "-X",
                            "delivery.timeout.ms=100000", stdin=subprocess.PIPE)
        self.addCleanup(terminal.process.stdin.close)
        # With a record that comes a while after the first it shows how many it has sent.
        for _ in range(10 * SECONDS):
            terminal.process.stdin.write(b"more\n")
            terminal.process.stdin.flush()
            if select.select([terminal.screen], [], [], 0.1)[0]:
                break
        count = int(terminal.shows(r"producing (\d+) records")[1])
        terminal.process.send_signal(signal.SIGINT)
        self.assertEqual(terminal.process.wait(timeout=SECONDS), 130)
        self.assertGreaterEqual(self.ok("consume", self.topic, "-e").lines.count("more"), count)

    def test_producing_a_file_shows_how_far_it_is(self):
        pipes = [self.folder / f"{self.topic}-{n}" for n in range(2)]
        for pipe in pipes:
            os.mkfifo(pipe)
        path = self.folder / f"{self.topic}.txt"
        path.write_text("a\nb\n")
        terminal = Terminal(self, "-b", self.broker.bootstrap, "produce", self.topic, *pipes, path)
        open_pipes(*pipes)
        self.assertTrue(terminal.shows(r"producing \[#{15}\.{15}\]  50% 1 records, \d+/s"))
        self.assertTrue(terminal.end().endswith(CLEARED), terminal.seen)

    def test_verifying_shows_how_far_it_is(self):
        pipes = []
        for number in range(2):
            folder = self.folder / "verified" / f"part-{number}"
            folder.mkdir(parents=True)
            for index in ("index", "timeindex"):
                (folder / f"{0:020}.{index}").touch()
            pipes.append(folder / f"{0:020}.log")
            os.mkfifo(pipes[-1])
        terminal = Terminal(self, "log", "verify", self.folder / "verified")
        open_pipes(*pipes)
        self.assertTrue(terminal.shows(r"verifying \[#{15}\.{15}\]  50% 0 records, 0/s"))
        self.assertIn(f"{CLEARED}2 partitions, 2 segments", terminal.end())

    def test_measuring_shows_how_far_it_is(self):
        load = ("-t", self.topic, "-n", 10_000)
        rate = ("--throughput", 500)
        # The consumer reads what the others write.
        begun = [(Terminal(self, "-b", self.broker.bootstrap, "perf", *words), shown) for words, shown in (
            (("produce", *load, *rate), rf"producing {BAR}, \d+\.\d ms, at most \d+\.\d ms"),
            (("consume", *load), f"consuming {BAR}"),
            (("latency", *load, *rate, "--warm-up", 0), f"measuring {BAR}"))]
        for terminal, shown in begun:
            self.assertTrue(terminal.shows(shown), terminal.seen)
            terminal.interrupt()

    def test_mirroring_shows_how_far_it_is_behind(self):
        """Its table comes up on the same terminal, where the line was."""
        terminal = Terminal(self, "mirror", self.broker.bootstrap, self.broker.bootstrap, "-t", self.topic, "--prefix",
                            "copy-", "-g", self.topic)
        self.assertTrue(terminal.shows(r"copying 5 records, \d+/s, 0 behind"))
        self.assertIn(f"0 behind{CLEARED}TOPIC ", terminal.interrupt())


if __name__ == "__main__":
    unittest.main()
