"""pytest cases: a cluster's processes and data last as long as their owner, and no longer."""

import os
import signal
import subprocess
import sys
import threading
import time
from pathlib import Path

import moldau
import pytest

# Starts a cluster in a thread that ends, and never stops it.
OWNER = """
import os, signal, sys, threading, moldau
cluster = moldau.Cluster(connect=True)
thread = threading.Thread(target=cluster.start)
thread.start()
thread.join()
cluster.create_topic("alive")
{extra}
print("ready", flush=True)
sys.stdin.read()
"""
FORK = "if os.fork() == 0: sys.stdin.read(); os._exit(0)"
FREEZE = "os.kill(cluster.nodes[0].pid, signal.SIGSTOP)"


def processes_using(folder):
    """The servers and the two shells have their folder among their arguments."""
    found = []
    for pid in filter(str.isdigit, os.listdir("/proc")):
        try:
            if os.fsencode(folder) in Path("/proc", pid, "cmdline").read_bytes():
                found.append(pid)
        except OSError:
            continue
    return found


def wait_until(condition):
    deadline = time.monotonic() + 120
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.02)


def start_owner(folder, extra=""):
    owner = subprocess.Popen([sys.executable, "-c", OWNER.format(extra=extra)], env={**os.environ, "TMPDIR": str(folder)},
                             stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, start_new_session=True)
    assert owner.stdout.readline() == "ready\n"
    assert len(processes_using(folder)) == 4
    assert len(list(folder.iterdir())) == 1
    return owner


@pytest.mark.parametrize("kill, extra", [(os.kill, ""), (os.killpg, ""), (os.kill, FORK), (os.kill, FREEZE)],
                         ids=["process", "group", "with_forked_child", "with_frozen_node"])
def test_sigkill_leaves_nothing(tmp_path, kill, extra):
    with start_owner(tmp_path, extra) as owner:
        kill(owner.pid, signal.SIGKILL)
        wait_until(lambda: not processes_using(tmp_path) and not list(tmp_path.iterdir()))


def test_exit_without_stop_leaves_nothing(tmp_path):
    with start_owner(tmp_path) as owner:
        owner.communicate()
    assert (owner.returncode, processes_using(tmp_path), list(tmp_path.iterdir())) == (0, [], [])


def test_forked_child_leaves_the_cluster_running(tmp_path):
    extra = "if os.fork() == 0: cluster.stop(); sys.exit()\nassert os.wait()[1] == 0\ncluster.create_topic('again')"
    with start_owner(tmp_path, extra) as owner:
        owner.communicate()
    assert owner.returncode == 0


def test_concurrent_clusters_leave_no_descriptor_or_child():
    descriptors = os.listdir("/proc/self/fd")
    clusters = [moldau.Cluster(topics=["same"]) for _ in range(4)]
    threads = [threading.Thread(target=cluster.start) for cluster in clusters]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert len({cluster.leader("same").port for cluster in clusters}) == 4
    for cluster in clusters:
        cluster.stop()
    assert os.listdir("/proc/self/fd") == descriptors
    with pytest.raises(ChildProcessError):
        os.waitpid(-1, os.WNOHANG)
