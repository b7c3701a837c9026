"""The dead letters of a real Spring application, sent again from the pages."""

import json
import subprocess
from pathlib import Path

from browser import BrowserTest, expect
from services import TIMEOUT_SECONDS, shared_cluster
from testbed import install
from testbed.process import die_with_parent
from testbed.waiting import wait_until

SOURCES = Path(__file__).resolve().parent / "spring"
HOME = install.PEERS / "spring"


def install_application():
    install.copy_dependencies(SOURCES / "pom.xml", HOME)
    install.javac(HOME, f"{HOME}/lib/*", SOURCES / "FailingListeners.java")


class SpringTest(BrowserTest):
    def test_a_dead_letter_goes_back_to_its_partition_without_its_failure(self) -> None:
        install.step("spring", sorted(SOURCES.iterdir()), install_application)
        cluster = shared_cluster()
        cluster.tool("topic", "create", "plain", "plain-dlt", "retried", "retried-retry", "retried-dlt", "-p", 3)
        for topic in ("plain", "retried"):
            cluster.produce(topic, ["bad"], "-p", 2, "-k", "k", "-H", "trace=1")
        log = cluster.folder / "spring.log"
        application = self.enterContext(subprocess.Popen(
            ["java", *install.QUICK_JVM, "-cp", f"{HOME}:{HOME}/lib/*", "FailingListeners", cluster.broker.bootstrap],
            stdout=self.enterContext(log.open("w")), stderr=subprocess.STDOUT, preexec_fn=die_with_parent))
        self.addCleanup(application.kill)
        self.connect(cluster.console)
        for topic in ("plain", "retried"):
            self.open("topic", name=f"{topic}-dlt", tail=1)
            self.rows("Records").click()
            expect(self.region("Dead letter")).to_be_visible()
            self.button("Send again").click()
            expect(self.field("Target topic")).to_have_value(topic)
            self.field("Edit the value").check()
            self.dialog().get_by_label("Value", exact=True).fill("good")
            self.dialog().get_by_role("button", name="Send", exact=True).click()
            expect(self.dialog()).to_contain_text(f"Written to {topic}, partition 2, offset 1.")
            wait_until("the listener has the record", lambda topic=topic: f"processed {topic} 2 good" in log.read_text(),
                       TIMEOUT_SECONDS)
            sent = json.loads(cluster.tool("consume", topic, "-e", "--json").splitlines()[-1])
            self.assertEqual((sent["key"], sent["headers"]), ("k", [["trace", "1"]]))
