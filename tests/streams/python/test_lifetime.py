"""Applications as processes of their own: signals, the interpreter's exit, and forks."""

import signal
import subprocess
import sys

from cluster_case import ClusterCase
from testbed.ports import free_ports
from testbed.process import die_with_parent

# The record cache holds the sum until the only commit, at the close. So a result proves a clean close.
PRELUDE = """
import os, sys, threading, time
from datetime import timedelta
import moldau.streams as ms
name, servers, folder, source, sink = sys.argv[1:]
busy, hook = threading.Event(), lambda: None
def note(number):
    busy.set()
    print("busy", flush=True)
    hook()
flow = ms.Builder()
flow.stream(source).select_key(lambda _: "k").repartition().peek(note).group_by_key().sum().to_stream().to(sink)
def make():
    return ms.Application(flow, name, servers, state_dir=folder, record_cache_bytes=10000,
                          commit_interval=timedelta(days=1))
"""


class Lifetime(ClusterCase):
    def launch(self, script, servers=None):
        self.write([7])
        command = [sys.executable, "-X", "faulthandler", "-W", "ignore", "-c", PRELUDE + script, self.name,
                   servers or self.cluster.bootstrap_servers, self.folder, self.input, self.output]
        process = self.enterContext(subprocess.Popen(command, text=True, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                                                     preexec_fn=die_with_parent))
        self.addCleanup(process.kill)
        return process

    def expect_end(self, process, status, results):
        output, errors = process.communicate(timeout=100)
        self.assertEqual((process.returncode, self.read()), (status, results), errors)
        return output + errors

    def test_ctrl_c_and_sigterm_commit(self):
        for number in (signal.SIGINT, signal.SIGTERM):
            self.setUp()
            process = self.launch("make().run()")
            self.assertEqual(process.stdout.readline(), "busy\n")
            process.send_signal(number)
            self.assertEqual(self.expect_end(process, 0, [7]), "")

    def test_a_second_signal_ends_a_function_that_hangs(self):
        process = self.launch("hook = lambda: time.sleep(1000)\nmake().run()")
        self.assertEqual(process.stdout.readline(), "busy\n")
        for _ in range(100):
            process.send_signal(signal.SIGINT)
            try:
                process.wait(0.3)
                break
            except subprocess.TimeoutExpired:
                continue
        self.expect_end(process, -signal.SIGINT, [])

    def test_a_signal_ends_the_wait_for_a_broker(self):
        process = self.launch("threading.Timer(0.5, os.kill, [os.getpid(), 15]).start()\nmake().run()",
                              f"127.0.0.1:{free_ports(1)[0]}")
        process.wait(30)
        self.expect_end(process, 0, [])

    def test_the_interpreters_exit_commits(self):
        self.expect_end(self.launch("make().start()\nbusy.wait()\nsys.exit(3)"), 3, [7])

    def test_the_exit_survives_a_function_that_never_returns(self):
        process = self.launch("""
def hook():
    while True:
        time.sleep(0.001)
ms._engine.CLOSE_TIMEOUT_MS = 100
make().start()
busy.wait()
""")
        self.assertIn("exits before an application has stopped", self.expect_end(process, 0, []))

    def test_the_exit_commits_before_earlier_exit_handlers_run(self):
        process = self.launch("""
import atexit
atexit.register(lambda: print(app.state))
app = make().start()
busy.wait()
""")
        self.assertEqual(self.expect_end(process, 0, [7]), "busy\nstopped\n")

    def test_no_policy_skips_a_record_because_the_exit_has_ended_an_executor(self):
        process = self.launch("""
from concurrent.futures import ThreadPoolExecutor
executor = ThreadPoolExecutor(1)
def hook():
    while True:
        executor.submit(time.sleep, 0.01).result()
ms.Application(flow, name, servers, state_dir=folder, on_processing_error=ms.OnError.SKIP).start()
busy.wait()
""")
        output = self.expect_end(process, 0, [])
        self.assertIn("the application stops", output)
        self.assertNotIn("left out", output)

    def test_sigterm_ends_processes_that_were_started_while_the_application_runs(self):
        process = self.launch("""
import multiprocessing, subprocess
def hook():
    forked = multiprocessing.get_context("fork").Process(target=time.sleep, args=[5])
    forked.start()
    forked.terminate()
    program = subprocess.Popen(["sleep", "5"])
    program.terminate()
    forked.join()
    print(forked.exitcode, program.wait())
    os.kill(os.getpid(), 15)
make().run()
""")
        self.assertEqual(self.expect_end(process, 0, [7]), "busy\n-15 -15\n")

    def test_a_child_that_was_forked_earlier_runs_an_application_and_uses_the_registry(self):
        process = self.launch(f"""
numbers = ms.Avro(ms.SchemaRegistry({self.cluster.schema_registry_url!r}), '"long"', subject=name)
if os.fork() == 0:
    print(numbers.decode(numbers.encode(42)))
    make().start()
    busy.wait()
else:
    sys.exit(os.waitstatus_to_exitcode(os.wait()[1]))
""")
        self.assertIn("42", self.expect_end(process, 0, [7]))

    def test_a_forked_child_is_refused_and_exits_without_touching_the_application(self):
        process = self.launch("""
with make() as app:
    busy.wait()
    if (child := os.fork()) == 0:
        for call in (app.metrics, make().start):
            try:
                call()
            except ms.StreamsError as error:
                print(error)
        sys.exit(5)
    print("child", os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]), app.state)
""")
        output = self.expect_end(process, 0, [7])
        self.assertEqual(output.count("this process was forked"), 2, output)
        self.assertRegex(output, "child 5 (running|restoring)")
