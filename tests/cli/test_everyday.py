"""The commands of docs/guide/everyday.md, run in the page's order."""

import json
import os
import re

from testbed import ROOT
from testbed.cases import FaultTest
from testbed.guide import run_shell
from testbed.ports import free_ports
from testbed.tool import run
from testbed.worker import Worker

PAGE = ROOT / "docs/guide/everyday.md"
NINE_O_CLOCK_MS = 1_740_819_600_000
PAYMENT = {"type": "record", "name": "Payment", "fields": [{"name": "cents", "type": "long"}]}

# For each question: a pattern for the command's output, or a later command and a pattern for that one's output.
ANSWERS = {
    "How do I print a whole topic?": r"\Atea\ncake\nmilk\n\Z",
    "Which records came last?": r"\Acake\nmilk\n\Z",
    "Which records came after a certain time?": r"\Amilk\n\Z",
    "Which record is at a certain offset?": r"\Acake\n\Z",
    "How do I see keys, headers and timestamps?": rf'(?=.*"ben")(?=.*"brno").*{NINE_O_CLOCK_MS}',
    "Which records contain a certain text?": r"\A0:1 ben cake\n\Z",
    "How many records does a topic have?": r"\A3\n\Z",
    "How do I read Avro or Protobuf records?": r'\A{"cents":250}\n\Z',
    "How do I send a record with a key?": (r"moldau consume orders -e -f '%k %s\n'", r"anna .*coffee"),
    "How do I send each line of a file?": ("moldau consume orders -e | grep -c juice", r"\A2\n\Z"),
    "How do I delete a key from a compacted topic?": ("moldau consume prices -e -f '%k %S'", r"\Acake -1\Z"),
    "Which consumer groups exist?": "billing",
    "How far behind is a group?": r"(?s)LAG.*orders +0 +1 ",
    "How do I skip a record that a consumer can't process?": ("moldau group describe billing", r"orders +0 +2 "),
    "How do I make a group read everything again?": ("moldau group describe billing", r"orders +0 +0 "),
    "Which topics exist?": r"(?s)orders.*prices",
    "How do I create a topic with six partitions?": ("moldau topic list", r"invoices +6 "),
    "How do I keep records for 30 days?": ("moldau config describe topic invoices", rf"retention\.ms\W+{30 * 86_400_000}"),
    "Which partitions and settings does a topic have?": r"(?s)(?=.*PARTITION).*retention\.ms=",
    "How large is a topic?": r"size [1-9]\d* B\n",
    "How do I empty a topic?": ("moldau consume orders -e", r"\A\Z"),
    "Which schema does a topic have?": '"cents"',
    "Will the registry accept my changed schema?": r"\Acompatible",
    "Why has a connector stopped?": r"(?s)FAILED.*can't be read as JSON",
    "How do I restart a connector's failed tasks?": ("moldau consume events -c 1", "repaired"),
    "Is the cluster healthy?": r"\bhealthy",
    "May I stop a node?": r"\Anode 1 must not stop\n- the quorum",
    "Which release does each node run?": r"RELEASE\n1 .* \d+\.\d+\.\d+\n",
    "Who is connected, and who writes most?": r"(?s)WRITES.*User:ANONYMOUS",
    "Which topics take the most space?": r"(?s)SIZE.*orders +2 +1 +\d+ B",
    "How do I get a more detailed log?": ("moldau cluster log-level", r"1 +info"),
    "How full are the disks?": r"/broker/",
    "How do I make a backup?": ("moldau restore backups -t prices --as old && moldau consume old -e -f %k", r"cake\Z"),
}


class EverydayQuestions(FaultTest):
    def setUp(self):
        super().setUp()
        registry_port, worker_port = free_ports(2)
        registry = f"http://127.0.0.1:{registry_port}"
        self.broker = self.broker_on(self.folder / "broker", {"moldau.schema.registry.listener": registry,
                                                              "offsets.topic.num.partitions": 1}).start()
        self.addresses = {"MOLDAU_BOOTSTRAP_SERVER": self.broker.bootstrap, "MOLDAU_SCHEMA_REGISTRY": registry,
                          "MOLDAU_CONNECT_URL": f"http://127.0.0.1:{worker_port}"}
        self.until("the registry answers", lambda: run("schema", "list", "--schema-registry", registry).code == 0)
        self.fill_topics()
        self.start_failing_connector(worker_port)

    def shell(self, command):
        return run_shell(command, self.folder, self.addresses)

    def fill_topics(self):
        (self.folder / "payment.avsc").write_text(json.dumps(PAYMENT))
        (self.folder / "orders.jsonl").write_text('{"product": "juice"}\n' * 2)
        (self.folder / "first.json").write_text(json.dumps([
            {"key": "ben", "value": value, "partition": 0, "timestamp": NINE_O_CLOCK_MS - earlier_ms}
            for value, earlier_ms in (("tea", 2), ("cake", 1), ("milk", 0))]))
        self.shell("""moldau topic create orders -p 2 -c retention.ms=-1
                      moldau topic create prices -c cleanup.policy=compact
                      moldau topic create payments events
                      moldau produce orders --json -H shop=brno first.json
                      echo '{"cents": 250}' | moldau produce payments --value-schema payment.avsc
                      moldau group reset billing -t orders:0 --to 1 --execute""")

    def start_failing_connector(self, port):
        """Its file is repaired afterwards, so that a restart succeeds."""
        worker = Worker("moldau", self.folder, self.broker.bootstrap, port,
                        properties={"plugin.path": os.environ["MOLDAU_CONNECTORS"]})
        self.addCleanup(worker.kill)
        worker.start()
        events = self.folder / "events.jsonl"
        events.write_text("broken\n")
        worker.create("events", {"connector.class": "FileStreamSource", "file": events, "format": "json",
                                 "topic": "events"})
        self.until("the task has failed", lambda: "FAILED" in worker.ask("GET", "/connectors/events/status").text)
        events.write_text('"repaired"\n')

    def test_each_question_has_one_command_that_answers_it(self):
        sections = dict(re.findall(r"^### (.+?)\n(.*?)(?=^#|\Z)", PAGE.read_text(), re.MULTILINE | re.DOTALL))
        self.assertEqual(list(sections), list(ANSWERS))
        for question, answer in ANSWERS.items():
            with self.subTest(question):
                command, = re.findall(r"^    (.+)", sections[question], re.MULTILINE)
                # The answer for a single node is no.
                printed = self.shell(f"! {command}" if "may-stop" in command else command)
                if isinstance(answer, str):
                    self.assertRegex(printed, answer)
                else:
                    self.assertRegex(self.shell(answer[0]), answer[1])
