"""The base class of each kind of state that an upgrade must keep."""

from testbed.tool import run
from testbed.waiting import TIMEOUT_SECONDS, poll


class State:
    """`create` runs once, with the released version. Then `advance` and `check` alternate, under any mix of versions.

    A recording holds the state's folder, the cluster's data and the attributes in `remembered`. The test that opens it
    calls `start` in place of `create`.
    """

    # The first release that has this kind of state.
    since = (0, 1)
    # The attributes that `advance` and `check` need after a restart. Their values must pass through JSON.
    remembered: tuple[str, ...] = ("count",)

    def __init__(self, test):
        self.test = test
        self.name = type(self).__name__
        self.folder = test.folder / self.name
        self.folder.mkdir(exist_ok=True)
        self.count = 0

    def create(self):
        pass

    def start(self) -> None:
        """Prepares to go on from a recording."""

    def advance(self):
        """Adds to the state, in a way that depends on the earlier state."""

    def check(self):
        raise NotImplementedError

    def stop(self) -> None:
        """Ends the state's own processes before a recording, with `test.end`."""

    def finish(self) -> None:
        """Runs once after the upgrade, for checks that end the state."""

    def next_numbers(self, count=20):
        self.count += count
        return range(self.count - count, self.count)

    def tool(self, *words, stdin=""):
        done = run(*words, stdin=stdin, bootstrap=self.test.bootstrap)
        self.test.assertEqual(done.code, 0, f"{words}: {done.out[-500:]}{done.err}")
        return done

    def create_topic(self, name, *words, partitions=1):
        self.tool("topic", "create", name, "-p", partitions, *words)

    def produce(self, topic, lines, *words):
        self.tool("produce", topic, *words, stdin="".join(f"{line}\n" for line in lines))

    def read(self, topic, *words):
        return self.tool("consume", topic, "-e", *words).lines

    def expect(self, fetch, wanted, details=str):
        """For results of background work: waits until `fetch` returns the wanted value."""
        found = poll(fetch, lambda found: found == wanted, TIMEOUT_SECONDS)
        self.test.assertEqual(found, wanted, f"{self.name}\n{details()}")
