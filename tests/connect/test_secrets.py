"""Values that stand elsewhere, and passwords, as `moldau connect` uses them: none is shown."""

import json
import sqlite3
import unittest

from testbed.cases import FaultTest
from testbed.ports import free_port
from testbed.worker import Worker

PROVIDERS = "org.apache.kafka.common.config.provider"
PASSWORD, PLAIN = "correct-horse-battery", "hunter2-in-plain-text"


class Secrets(FaultTest):
    def setUp(self):
        super().setUp()
        self.broker = self.broker_on(self.folder / "broker")
        self.broker.start()
        (self.folder / "secrets").mkdir()
        (self.folder / "secrets" / "database").write_text(str(self.folder / "shop.db"))
        (self.folder / "secrets.properties").write_text(f"password={PASSWORD}\r\nrows=7\r\n")
        with sqlite3.connect(self.folder / "shop.db") as shop:
            shop.execute("CREATE TABLE people (id INTEGER PRIMARY KEY, name TEXT)")
            shop.execute("INSERT INTO people VALUES (1, 'Ada')")
        self.worker = Worker("moldau", self.folder, "${env:BROKERS}", free_port(), properties={
            "config.providers": "file,env,dir", "config.providers.file.class": f"{PROVIDERS}.FileConfigProvider",
            "config.providers.env.class": f"{PROVIDERS}.EnvVarConfigProvider",
            "config.providers.dir.class": f"{PROVIDERS}.DirectoryConfigProvider", "moldau.log.level": "debug"})
        self.addCleanup(self.worker.kill)
        self.worker.launch(environment={"BROKERS": self.broker.bootstrap, "SHOP": "corner"}).wait_until_ready()
        self.config = {
            "connector.class": "io.confluent.connect.jdbc.JdbcSourceConnector", "mode": "incrementing",
            "connection.url": f"jdbc:sqlite:${{dir:{self.folder}/secrets:database}}", "table.whitelist": "people",
            "connection.password": f"${{file:{self.folder}/secrets.properties:password}}",
            "batch.max.rows": f"${{file:{self.folder}/secrets.properties:rows}}", "topic.prefix": "${env:SHOP}-"}

    def test_connectors_run_with_what_references_stand_for_and_rest_and_log_show_the_references(self):
        self.worker.create("people", self.config)
        self.until("the row is in the topic whose name the environment has", self.has_arrived)
        shown = self.worker.ask("GET", "/connectors/people").json
        self.assertEqual(self.config | {"name": "people"}, shown["config"])
        tasks = self.worker.ask("GET", "/connectors/people/tasks").json
        self.assertEqual(self.config["connection.password"], tasks[0]["config"]["connection.password"])
        self.check_nothing_is_told()

    def has_arrived(self):
        topics = self.tool(self.broker, "topic", "list").out
        return "corner-people" in topics and "Ada" in self.tool(self.broker, "consume", "corner-people", "-e").out

    def test_mistakes_and_failures_name_references_and_hide_passwords(self):
        wrong = self.config | {"batch.max.rows": self.config["connection.password"]}
        answer = self.worker.ask("PUT", "/connectors/wrong/config", wrong)
        self.assertEqual(answer.status, 400, answer.text)
        self.assertIn(wrong["batch.max.rows"], answer.text)
        plain = self.config | {"connection.password": PLAIN}
        self.worker.create("plain", plain)
        self.assertEqual("[hidden]", self.worker.ask("GET", "/connectors/plain").json["config"]["connection.password"])
        # What was shown may be sent back.
        self.worker.create("plain", self.worker.ask("GET", "/connectors/plain/config").json)
        checked = self.worker.ask("PUT", "/connector-plugins/JdbcSourceConnector/config/validate",
                                  plain | {"name": "plain", "batch.max.rows": "many"})
        self.assertEqual(1, checked.json["error_count"], checked.text)
        with sqlite3.connect(self.folder / "shop.db") as shop:
            shop.execute("ALTER TABLE people RENAME TO persons")
        self.worker.ask("POST", "/connectors/plain/restart?includeTasks=true")
        self.check_nothing_is_told()

    def test_the_mask_stands_only_for_a_stored_secret(self):
        config = self.config | {"connection.password": PLAIN, "transforms": "mask", "transforms.mask.fields": "name",
                                "transforms.mask.type": "org.apache.kafka.connect.transforms.MaskField$Value",
                                "transforms.mask.replacement": "***"}
        self.worker.create("plain", config)
        shown = self.worker.ask("GET", "/connectors/plain/config").json | {"transforms.mask.replacement": "[hidden]"}
        self.assertEqual(shown, self.worker.ask("PUT", "/connectors/plain/config", shown).json["config"])
        copied = self.worker.ask("PUT", "/connectors/copy/config", shown | {"name": "copy"})
        self.assertEqual(400, copied.status, copied.text)
        self.assertIn("connection.password", copied.text)

    def check_nothing_is_told(self):
        answers = [self.worker.ask("GET", path).text for path in (
            "/connectors?expand=info&expand=status", "/connectors/people/tasks", "/connectors/plain/tasks",
            "/connectors/plain/config", "/metrics")]
        said = json.dumps(answers) + self.worker.log.read_text()
        for secret in (PASSWORD, PLAIN):
            self.assertNotIn(secret, said)


if __name__ == "__main__":
    unittest.main()
