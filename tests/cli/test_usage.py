import json
import os
import re
import shutil
import signal
import socket
import subprocess
import unittest
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

from testbed.cases import WithFolder
from testbed.node import Node
from testbed.ports import free_ports
from testbed.process import die_with_parent
from testbed.tool import run


class Usage(unittest.TestCase):
    def test_typos_get_the_nearest_name(self):
        for words, meant in ((["topik"], "topic"), (["topic", "lst"], "list"), (["topic", "list", "--outptu", "x"], "--output"),
                             (["consume", "t", "--fromat", "x"], "--format"), (["cluster", "qurum"], "quorum")):
            with self.subTest(" ".join(words)):
                done = run(*words)
                self.assertEqual(done.code, 2)
                self.assertIn(f"did you mean '{meant}'?", done.err)

    def test_words_that_nothing_takes_are_named(self):
        for words, told in ((["perf", "produce", "t"], "unexpected word 't'; a topic goes with --topic"),
                            (["start", "a", "b"], "unexpected word 'b'"),
                            (["consume", "t", "--json", "-f", "%s"], "--format excludes --json"),
                            (["--output", "json", "consume", "t", "-f", "%s"], "--format excludes --output json"),
                            (["produce", "t", "--json", "-K", ":"], "--key-delimiter excludes --json")):
            with self.subTest(" ".join(words)):
                done = run(*words)
                self.assertEqual((done.code, done.err.splitlines()[0]), (2, f"moldau: {told}"))

    def test_help_names_every_command(self):
        text = run("--help").out
        for command in ("start", "topic", "produce", "consume", "group", "config", "cluster", "log", "perf", "mirror", "completion"):
            self.assertIn(command, text)
        done = run("topic", "create", "--help")
        self.assertEqual(done.code, 0)
        self.assertIn("--bootstrap-server", done.out)

    def test_a_missing_command_shows_the_help(self):
        for words in ([], ["topic"]):
            done = run(*words)
            self.assertEqual((done.code, done.err), (2, run(*words, "--help").out))

    def test_version_names_the_commit(self):
        self.assertRegex(run("--version").out, r"^moldau \d+\.\d+\.\d+ \(commit ([0-9a-f]{10,}(-dirty)?|unknown)\)\n$")

    def test_manual_page_has_commands_and_their_options(self):
        page = run("manual").out.replace("\\-", "-").replace("\\&", "")
        self.assertTrue(page.startswith(".TH MOLDAU 1"), page[:80])
        for command in ("start", "demo", "topic create", "connect standalone"):
            section = page.split(f".SS moldau {command}\n")[1].split(".SS ")[0]
            options = re.findall(r"^  (?:-\w,)?(--[\w-]+)", run(*command.split(), "--help").out, re.MULTILINE)
            self.assertGreater(len(options), 1)
            self.assertEqual([option for option in options if option not in section], ["--help"])

    def test_mistakes_are_told_before_anything_is_asked(self):
        self.assertEqual(run().code, 2)
        self.assertEqual(run("produce", "t", "-z", "brotli").code, 2)
        self.assertEqual(run("-b", "nonsense", "topic", "list").code, 2)
        self.assertEqual(run("topic", "alter", "t").code, 2)
        self.assertEqual(run("consume", "t", "-c", "-1").code, 2)
        self.assertEqual(run("-X", "request.timeout.ms=soon", "topic", "list").code, 2)

    def test_numbers_out_of_range_are_told_what_they_should_be(self):
        for words, told in ((["produce", "t", "-p", "-1"], "--partition: '-1' should be a whole number, 0 or more"),
                            (["consume", "t", "-c", "abc"], "--count: 'abc' should be a whole number, 0 or more"),
                            (["perf", "produce", "-t", "t", "-n", "0"],
                             "--records: '0' should be a whole number, 1 or more"),
                            (["perf", "produce", "-t", "t", "--duration", "0"],
                             "--duration: '0' should be a number above 0")):
            with self.subTest(" ".join(words)):
                done = run(*words)
                self.assertEqual(done.code, 2)
                self.assertIn(told, done.err)

    def test_help_and_version_are_commands_too(self):
        for words, same in ((["help"], ["--help"]), (["help", "topic", "create"], ["topic", "create", "--help"]),
                            (["version"], ["--version"])):
            with self.subTest(" ".join(words)):
                done = run(*words)
                self.assertEqual((done.code, done.out), (0, run(*same).out))

    def test_mistakes_for_all_clients_of_a_command_are_told_at_once(self):
        nowhere = "127.0.0.1:1"
        sending, reading = ["liner.ms: there is no such property", "acks=7"], ["fetch.min.bytes=few"]
        for words, told in ((["produce", "t"], sending), (["perf", "produce", "-t", "t", "-n", 1], sending),
                            (["perf", "latency", "-t", "t", "--to", "ack"], sending),
                            (["perf", "latency", "-t", "t", "--to", "consumer"], sending + reading),
                            (["mirror", nowhere, nowhere, "-t", "t", "--source-property", "fetch.max.bytes=many",
                              "--destination-property", "batch.size=big"],
                             [*sending, *reading, "fetch.max.bytes=many", "batch.size=big"])):
            with self.subTest(" ".join(map(str, words))):
                done = run("-b", nowhere, "-X", "liner.ms=3", "-X", "acks=7", "-X", "fetch.min.bytes=few", *words)
                self.assertEqual(done.code, 2, done.err)
                self.assertEqual([done.err.count(mistake) for mistake in told], [1] * len(told), done.err)
                self.assertEqual(len(done.err.splitlines()), len(told), done.err)


class Unreachable(WithFolder):
    def test_a_broker_that_is_away(self):
        self.assertIn("is --bootstrap-server its address?", run("-b", "127.0.0.1:1", "topic", "list", "--timeout", 500).err)
        done = run("mirror", "127.0.0.1:1", "127.0.0.1:1", "-t", "t", "--timeout", 500)
        self.assertIn("is this its address?", done.err)

    def test_silence_is_told_once_while_it_lasts(self):
        nowhere = "127.0.0.1:1"
        commands = (["topic", "list"], ["produce", "t"], ["consume", "t"], ["perf", "produce", "-t", "t", "-n", 1],
                    ["perf", "consume", "-t", "t", "-g", "g"], ["mirror", nowhere, nowhere, "-t", "t"])
        with ThreadPoolExecutor(len(commands)) as pool:
            ended = pool.map(lambda words: run("-b", nowhere, *words, "--timeout", 4000, stdin="a\n"), commands)
            for words, done in zip(commands, ended):
                with self.subTest(" ".join(map(str, words))):
                    self.assertEqual((done.code, done.out), (1, ""))
                    self.assertEqual(done.err.count(f"no answer from {nowhere} yet: trying for 4 s in all"), 1, done.err)

    def test_an_advertised_address_that_leads_nowhere_is_named(self):
        broker = Node("moldau", self.folder, {"advertised.listeners": "PLAINTEXT://127.0.0.1:1"})
        broker.start()
        self.addCleanup(broker.kill)
        for words in (["produce", "t"], ["topic", "create", "made"]):
            with self.subTest(" ".join(words)):
                done = run(*words, "--timeout", 2000, stdin="a\n", bootstrap=broker.bootstrap)
                self.assertEqual(done.code, 1)
                self.assertIn(f"{broker.bootstrap} answers, but sends clients to 127.0.0.1:1, which can't be reached",
                              done.err)


class Interrupt(unittest.TestCase):
    def test_ends_the_tool_while_it_connects(self):
        for words in (["consume", "t"], ["perf", "consume", "-t", "t"]):
            with self.subTest(" ".join(words)), socket.create_server(("127.0.0.1", 0)) as mute:
                mute.settimeout(60)
                at = f"127.0.0.1:{mute.getsockname()[1]}"
                process = subprocess.Popen([os.environ["MOLDAU_BIN"], "-b", at, *words])
                self.addCleanup(process.wait)
                self.addCleanup(process.kill)
                connection, _ = mute.accept()
                with connection:
                    process.send_signal(signal.SIGINT)
                    self.assertEqual(process.wait(60), 130)


class FullDisk(WithFolder):
    def test_output_that_cannot_be_written_is_a_failure(self):
        # What goes out at the end, and what is more than a buffer holds.
        for words in (["config", "show"], ["completion", "fish"], ["log", "dump", self.index()]):
            with self.subTest(" ".join(words)), open("/dev/full", "w") as full:
                done = subprocess.run([os.environ["MOLDAU_BIN"], *words], stdout=full, stderr=subprocess.PIPE,
                                      text=True, timeout=60)
                self.assertEqual(done.returncode, 1, done.stderr)
                self.assertIn("No space left on device", done.stderr)

    def test_what_cannot_be_told_fails_nothing(self):
        for words, code in ((["topik"], 2), (["config", "show", "--override", "log.retension.ms=1"], 0)):
            with self.subTest(" ".join(words)), open("/dev/full", "w") as full:
                done = subprocess.run([os.environ["MOLDAU_BIN"], *words], stdout=subprocess.DEVNULL, stderr=full,
                                      timeout=60)
                self.assertEqual(done.returncode, code)

    def index(self):
        """One with one entry."""
        path = self.folder / f"{0:020}.index"
        path.write_bytes(bytes(4) + (1).to_bytes(4, "big"))
        return str(path)

    def test_a_reader_that_has_seen_enough_is_none(self):
        done = subprocess.run(["bash", "-c", f"set -o pipefail; '{os.environ['MOLDAU_BIN']}' completion fish | head -1"],
                              capture_output=True, text=True, timeout=60)
        self.assertEqual((done.returncode, done.stderr), (0, ""))


class Start(WithFolder):
    def test_a_folder_is_no_properties_file(self):
        for words in (["start"], ["config", "show"]):
            with self.subTest(" ".join(words)):
                done = run(*words, self.folder)
                self.assertIn(done.code, (1, 2))
                self.assertIn("Is a directory", done.err)

    def test_without_a_file_a_broker_needs_nothing_but_its_working_folder(self):
        port, controller, admin = free_ports(3)
        properties = {"listeners": f"PLAINTEXT://127.0.0.1:{port},CONTROLLER://127.0.0.1:{controller}",
                      "advertised.listeners": f"PLAINTEXT://127.0.0.1:{port}",
                      "controller.quorum.bootstrap.servers": f"127.0.0.1:{controller}", "moldau.admin.port": admin,
                      "moldau.log.format": "json", "moldau.log.level": "info"}
        words = [word for name, value in properties.items() for word in ("--override", f"{name}={value}")]
        with open(self.folder / "log", "w") as log:
            broker = subprocess.Popen([os.environ["MOLDAU_BIN"], "start", *words], cwd=self.folder, stdin=subprocess.DEVNULL,
                                      stdout=subprocess.PIPE, stderr=log, text=True, preexec_fn=die_with_parent)
        self.addCleanup(broker.stdout.close)
        self.addCleanup(broker.wait)
        self.addCleanup(broker.kill)
        # It says so once it serves.
        self.assertEqual(broker.stdout.readline(), f"moldau: PLAINTEXT on 127.0.0.1:{port}\n")
        self.assertEqual(broker.stdout.readline(), f"moldau: CONTROLLER on 127.0.0.1:{controller}\n")
        self.assertEqual(broker.stdout.readline(), f"moldau: data in {self.folder.resolve() / 'moldau-data'}, "
                                                   "formatted just now: this is a new, empty cluster\n")
        self.assertIn("memory budget", broker.stdout.readline())
        self.assertEqual(broker.stdout.readline(), "moldau: ready\n")
        at = f"127.0.0.1:{port}"
        self.assertEqual(run("topic", "create", "first", "-p", 1, bootstrap=at).code, 0)
        self.assertEqual(run("produce", "first", stdin="a\nb\n", bootstrap=at).code, 0)
        self.assertEqual(run("consume", "first", "-e", bootstrap=at).lines, ["a", "b"])
        directory, = run("--output", "json", "cluster", "log-dirs", bootstrap=at).json
        self.assertEqual(directory["path"], str(self.folder.resolve() / "moldau-data"))

        def get(path):
            with urllib.request.urlopen(f"http://127.0.0.1:{admin}{path}", timeout=30) as answer:
                return answer.read().decode()

        self.assertEqual(get("/healthz"), "serving\n")
        self.assertIn('\nkafka_log_log_logendoffset{topic="first",partition="0"} 2\n', get("/metrics"))
        broker.terminate()
        self.assertEqual(broker.wait(60), 0)
        self.assertTrue((self.folder / "moldau-data" / "first-0").is_dir())
        lines = [json.loads(line) for line in (self.folder / "log").read_text().splitlines()]
        self.assertEqual({tuple(line) for line in lines}, {("time", "level", "component", "message")})

    def test_says_where_it_listens_and_where_it_sends_clients(self):
        port, controller = free_ports(2)
        broker = Node("moldau", self.folder, {
            "moldau.admin.port": "-1", "listeners": f"PLAINTEXT://:{port},CONTROLLER://127.0.0.1:{controller}",
            "advertised.listeners": f"PLAINTEXT://localhost:{port}"}, (port, controller))
        broker.start()
        self.addCleanup(broker.kill)
        broker.stop()
        self.assertIn(f"moldau: PLAINTEXT on every address, port {port}; clients are sent to localhost:{port}\n",
                      broker.log.read_text())

    def test_prints_the_lines_that_testcontainers_waits_for_if_the_image_asks(self):
        with mock.patch.dict(os.environ, MOLDAU_KAFKA_READY_LINES="1"), Node("moldau", self.folder) as broker:
            broker.stop()
        self.assertRegex(broker.log_text(), r"ready\n.*Transitioning from RECOVERY to RUNNING.*\n.*Kafka Server started\n")

    def test_tells_errors_from_warnings(self):
        path = self.folder / "server.properties"
        path.write_text("num.partitions=many\nlog.retension.hours=1\n")
        done = run("start", path)
        self.assertEqual(done.code, 2)
        lines = done.err.splitlines()
        self.assertTrue(any(line.startswith(f"warning: {path}:2: ") for line in lines), done.err)
        self.assertTrue(any(line.startswith(f"error: {path}:1: ") for line in lines), done.err)
        self.assertIn("was not started", lines[-1])

    def hung_up(self, disposition):
        """A broker that has got SIGHUP, and inherited what is done about it."""
        broker = Node("moldau", self.folder, {"moldau.admin.port": "-1"})
        before = signal.signal(signal.SIGHUP, disposition)
        try:
            broker.start()
        finally:
            signal.signal(signal.SIGHUP, before)
        self.addCleanup(broker.kill)
        broker.process.send_signal(signal.SIGHUP)
        return broker.process

    def test_a_hangup_stops_as_a_termination_does(self):
        self.assertEqual(self.hung_up(signal.SIG_DFL).wait(timeout=60), 0)

    def test_a_hangup_is_nothing_under_nohup(self):
        with self.assertRaises(subprocess.TimeoutExpired):
            self.hung_up(signal.SIG_IGN).wait(timeout=2)


class Completion(WithFolder):
    def test_shells_accept_their_scripts(self):
        for shell in ("bash", "zsh", "fish"):
            done = run("completion", shell)
            self.assertEqual(done.code, 0)
            for word in ("--bootstrap-server", "delete-records", "--format"):
                self.assertIn(word if shell != "fish" else word.lstrip("-"), done.out)
            if shutil.which(shell):
                path = self.folder / shell
                path.write_text(done.out)
                self.assertEqual(subprocess.run([shell, "-n", path]).returncode, 0)

    def complete(self, *words):
        script = run("completion", "bash").out
        line = f"COMP_WORDS=(moldau {' '.join(words)}); COMP_CWORD={len(words)}; _moldau; printf '%s\\n' \"${{COMPREPLY[@]}}\""
        done = subprocess.run(["bash", "-c", script + line], text=True, capture_output=True, timeout=30,
                              env={**os.environ, "LC_ALL": "C"})
        return done.stdout.split()

    def test_bash_completes_commands_and_options(self):
        self.assertEqual(self.complete("top"), ["topic"])
        self.assertEqual(self.complete("topic", "delete-"), ["delete-records"])
        self.assertIn("--if-not-exists", self.complete("topic", "create", "--if"))
        self.assertIn("--output", self.complete("consume", "--outp"))

    def test_bash_completes_what_is_one_of_a_few(self):
        for words, choices in ((["topic", "list", "--output", "''"], ["table", "json"]),
                               (["produce", "t", "-z", "z"], ["zstd"]), (["completion", "''"], ["bash", "zsh", "fish"]),
                               (["topic", "list", "--output", "=", "js"], ["json"]),
                               (["config", "set", "''"], ["topic", "broker", "cluster", "group"])):
            with self.subTest(" ".join(words)):
                self.assertEqual(self.complete(*words), choices)

    def test_bash_completes_files_only_where_one_is_wanted(self):
        (self.folder / "moldau.properties").touch()
        self.assertEqual(self.complete("start", f"{self.folder}/moldau.p"), [f"{self.folder}/moldau.properties"])
        self.assertEqual(self.complete("consume", f"{self.folder}/moldau.p"), [])
