"""With watermarks, windows wait for an idle task that stalls, although a joined table's time is far ahead."""

import threading
import time
from datetime import timedelta

import moldau.streams as ms
from cluster_case import ClusterCase
from testbed.waiting import wait_until


class StalledWriter(ClusterCase):
    def test_the_time_of_a_table_closes_no_window(self):
        start_ms = (int(time.time()) // 60 - 60) * 60_000
        has_stalled = threading.Event()

        def stall(second):
            if second == 61:
                has_stalled.set()
                time.sleep(5)

        def write(partition, *seconds):
            self.tool("produce", events, "-p", str(partition), "-K", "|", stdin="".join(f"k|{each}\n" for each in seconds))

        events, rows = self.topic("events", 2), self.topic("rows")
        self.tool("produce", rows, "-K", "|", stdin="k|1\n")
        flow = ms.Builder()
        flow.use_watermarks(timedelta(seconds=1))
        seconds = flow.stream(events, timestamp_of=lambda second: start_ms + second * 1000).peek(stall)
        joined = seconds.repartition("r", partitions=1).join(flow.table(rows, load_first=True), lambda second, _: second)
        minutes = ms.tumbling(timedelta(minutes=1), grace=timedelta(0))
        counts = joined.group_by_key().windowed(minutes).emit_on_close().count("s")
        counts.to_stream().to(self.output, value=ms.JSON)
        write(0, 0, 60)
        # Each task has a thread of its own.
        with ms.Application(flow, self.name, self.cluster.bootstrap_servers, state_dir=self.folder, threads=3,
                            properties={"linger.ms": "0"}):
            wait_until("partition 1 is idle, which closes the first window", self.read)
            write(1, 61)
            wait_until("its task stalls", has_stalled.is_set)
            write(0, 120)
            wait_until("the second window closes", lambda: len(self.read()) == 2)
        self.assertEqual(self.read(), [1, 2])
