"""Kafka's command-line tools, run in one JVM (tests/interop/clients/java/Tools.java), and masks for their output."""

import base64
import re
import select
import signal
import subprocess
from collections.abc import Iterable
from typing import Self

from testbed.java import java_command
from testbed.process import die_with_parent

TOOL_SECONDS = 40

CLASSES = {
    "topics": "org.apache.kafka.tools.TopicCommand",
    "configs": "kafka.admin.ConfigCommand",
    "acls": "org.apache.kafka.tools.AclCommand",
    "consumer-groups": "org.apache.kafka.tools.consumer.group.ConsumerGroupCommand",
    "share-groups": "org.apache.kafka.tools.consumer.group.ShareGroupCommand",
    "streams-groups": "org.apache.kafka.tools.streams.StreamsGroupCommand",
    "console-share-consumer": "org.apache.kafka.tools.consumer.ConsoleShareConsumer",
    "groups": "org.apache.kafka.tools.GroupsCommand",
    "get-offsets": "org.apache.kafka.tools.GetOffsetShell",
    "console-producer": "org.apache.kafka.tools.ConsoleProducer",
    "console-consumer": "org.apache.kafka.tools.consumer.ConsoleConsumer",
    "producer-perf": "org.apache.kafka.tools.ProducerPerformance",
    "consumer-perf": "org.apache.kafka.tools.ConsumerPerformance",
    "e2e-latency": "org.apache.kafka.tools.EndToEndLatency",
    "verifiable-producer": "org.apache.kafka.tools.VerifiableProducer",
    "verifiable-consumer": "org.apache.kafka.tools.VerifiableConsumer",
    "reassign-partitions": "org.apache.kafka.tools.reassign.ReassignPartitionsCommand",
    "log-dirs": "org.apache.kafka.tools.LogDirsCommand",
    "features": "org.apache.kafka.tools.FeatureCommand",
    "metadata-quorum": "org.apache.kafka.tools.MetadataQuorumCommand",
    "cluster": "org.apache.kafka.tools.ClusterTool",
    "delete-records": "org.apache.kafka.tools.DeleteRecordsCommand",
    "transactions": "org.apache.kafka.tools.TransactionsCommand",
    "broker-api-versions": "org.apache.kafka.tools.BrokerApiVersionsCommand",
    "dump-log": "org.apache.kafka.tools.DumpLogSegments",
}


class ToolFailed(Exception):
    """A tool that must work didn't, or none came back."""


class ToolHung(ToolFailed):
    """A tool didn't end; the text ends with what its JVM's threads were doing."""

    def __init__(self, tool: str, text: str) -> None:
        super().__init__(text)
        self.tool = tool


class Tools:
    """A JVM that runs tools until it is closed."""

    def __init__(self) -> None:
        self.process = subprocess.Popen(java_command("Tools"), stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                        stderr=subprocess.DEVNULL, preexec_fn=die_with_parent)
        assert self.process.stdin is not None and self.process.stdout is not None
        self.input, self.output = self.process.stdin, self.process.stdout

    def run(self, tool: str, *arguments: str, stdin: str = "") -> tuple[int, str, str]:
        """Returns (status, standard output, standard error)."""
        command = "\0".join([CLASSES[tool], stdin, *arguments])
        self.input.write(base64.b64encode(command.encode()) + b"\n")
        self.input.flush()
        if not select.select([self.output], [], [], TOOL_SECONDS)[0]:
            asked = f"kafka-{tool} {' '.join(arguments)}"
            raise ToolHung(tool, f"{asked} ran for more than {TOOL_SECONDS} s\n{self.threads()}")
        answer = self.output.readline().split(b" ")
        if len(answer) != 3:
            raise ToolFailed(f"the tools' JVM ended in {tool} {arguments}")
        return int(answer[0]), base64.b64decode(answer[1]).decode(), base64.b64decode(answer[2]).decode()

    def threads(self) -> str:
        """Ends the JVM and returns the stacks of its threads."""
        self.process.send_signal(signal.SIGQUIT)
        try:
            return self.process.communicate(timeout=5)[0].decode()
        except subprocess.TimeoutExpired as late:
            self.process.kill()
            return (late.stdout or b"").decode()

    def must(self, tool: str, *arguments: str, stdin: str = "") -> str:
        status, output, errors = self.run(tool, *arguments, stdin=stdin)
        if status != 0:
            raise ToolFailed(f"kafka-{tool} {' '.join(arguments)}: status {status}\n{output}\n{errors}")
        return output

    def close(self) -> None:
        self.input.close()
        try:
            self.process.wait(20)
        except subprocess.TimeoutExpired:
            self.process.kill()
            self.process.wait()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.process.kill()
        self.process.wait()


MASKS = [
    (r"console-consumer-\d+", "console-consumer-N"),
    (r"\bat (org|kafka|java|scala|jdk)\S*\([^)]*\)", "at …"),
    (r"127\.0\.0\.1:\d+", "HOST:PORT"),
    (r"\bTopicId: \S+", "TopicId: ID"),
    (r"[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}", "UUID"),
    (r"\b[A-Za-z0-9_-]{22}\b(?=[\s,.\])\"]|$)", "UUID"),
    (r"\[?\d{4}-\d\d-\d\d[ T]\d\d:\d\d:\d\d[,.:]?\d*(Z|[+-]\d\d:?\d\d)?\]?", "TIME"),
    (r"\b1[5-9]\d{11}\b", "MILLIS"),
    (r"/tmp/\S*?/data", "DATA"),
]


def masked(text: str, more: Iterable[tuple[str, str]] = ()) -> list[str]:
    """Output without what differs from run to run."""
    for pattern, instead in (*MASKS, *more):
        text = re.sub(pattern, instead, text, flags=re.MULTILINE)
    lines = [re.sub(r"[ \t]+", " ", line).strip() for line in text.splitlines()]
    # Stack traces, and what unwinds a tool that exits in our JVM.
    unwanted = re.compile(r"^at (…|Tools)|^\.\.\. \d+ more|Tools exited")
    return [line for line in lines if line and not unwanted.search(line)]
