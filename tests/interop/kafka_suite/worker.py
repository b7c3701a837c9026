"""A JVM that runs Kafka's tests one after the other (java/Worker.java)."""

import contextlib
import json
import os
import select
import shutil
import signal
import subprocess
import tempfile
import time
from dataclasses import dataclass
from pathlib import Path

from testbed import install
from testbed.java import BASE_JVM, LOG4J_OFF, LOG4J_ON
from testbed.ports import free_ports

from tests.interop.kafka_suite import jars

# Enough for the largest cluster, several times.
PORT_COUNT = 32
# Standard output carries the results. Verifying Kafka's classes would only slow the start.
JVM = ["-Xms128m", "-Xmx1g", *install.QUICK_JVM, "-XX:+DisplayVMOutputToStderr", "-XX:-PrintWarnings",
       "-XX:+UnlockDiagnosticVMOptions", "-XX:-BytecodeVerificationRemote", LOG4J_OFF]


@dataclass(frozen=True)
class Result:
    failures: list[str]
    # Nodes that ended by themselves. No row of the table excuses them.
    crashes: list[str]
    seconds: float


class Worker:
    """Starts its JVM on demand, and again after a timeout. `moldau` is the program, or None for Apache Kafka."""

    def __init__(self, moldau: str | None, both_layouts: bool) -> None:
        kafka = "\n".join(["java", *BASE_JVM, LOG4J_ON])
        self.options = [f"-Dsuite.moldau={moldau}" if moldau else f"-Dsuite.kafka={kafka}",
                        f"-Dsuite.ports={','.join(map(str, free_ports(PORT_COUNT)))}",
                        f"-Dsuite.both.layouts={both_layouts}"]
        self.process: subprocess.Popen[bytes] | None = None
        self.folder = ""

    def start(self) -> subprocess.Popen[bytes]:
        self.folder = tempfile.mkdtemp(prefix="moldau-kafka-suite-")
        command = ["java", *JVM, f"-Djava.io.tmpdir={self.folder}", *self.options,
                   "-cp", jars.CLASSPATH, "moldau.suite.Worker"]
        # The JVM leads a process group, so that its nodes can be killed with it.
        return subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, cwd=self.folder,
                                start_new_session=True)

    def run(self, test: str, logs: Path, timeout_seconds: float) -> Result:
        process = self.process = self.process or self.start()
        assert process.stdin is not None and process.stdout is not None
        started = time.monotonic()
        process.stdin.write(f"{test} {logs}\n".encode())
        process.stdin.flush()
        finished = select.select([process.stdout], [], [], timeout_seconds)[0]
        line = process.stdout.readline() if finished else b""
        seconds = round(time.monotonic() - started, 1)
        if not line:
            self.stop()
            return Result(["The JVM ended" if finished else f"Timeout after {timeout_seconds:.0f} s"], [], seconds)
        response = json.loads(line)
        if response["leaked_clients"]:
            self.stop()
        return Result(response["failures"], response["crashes"], seconds)

    def stop(self) -> None:
        process, self.process = self.process, None
        if process is not None:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
            process.wait()
            shutil.rmtree(self.folder, ignore_errors=True)
