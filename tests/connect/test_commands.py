"""The tool's commands for connectors, with the guide's first example."""

import json
import os
import re
import sqlite3
import unittest
from unittest import mock

from testbed import ROOT
from testbed.cases import FaultTest
from testbed.ports import free_port
from testbed.tool import run
from testbed.worker import Worker


class Commands(FaultTest):
    def setUp(self):
        super().setUp()
        self.broker = self.broker_on(self.folder / "broker", {"num.partitions": 1})
        self.broker.start()
        self.worker = Worker("moldau", self.folder, self.broker.bootstrap, free_port(), "commands")
        del self.worker.properties["key.converter"], self.worker.properties["value.converter"]
        self.addCleanup(self.worker.kill)
        self.worker.launch().wait_until_ready()

    def connect(self, *words, code=0):
        done = run("connect", *words, "--worker", f"http://{self.worker.name}")
        self.assertEqual(done.code, code, f"{words}: {done.out}{done.err}\n{self.worker.log_tail()}")
        return done

    def states(self):
        """Of the connector and its task, as the table has them."""
        rows = [line.split() for line in self.connect("status").lines[1:]]
        return [word for row in rows for word in row if word.isupper()]

    def test_a_connector_is_made_watched_steered_and_deleted(self):
        page = (ROOT / "docs" / "guide" / "connect" / "index.md").read_text()
        file = self.folder / "numbers.properties"
        file.write_text(re.search(r"^    name=numbers\n(    \S+=\S+\n)+", page, re.MULTILINE)[0].replace("    ", ""))
        self.connect("create", file)
        self.assertEqual(["numbers"], self.connect("list").lines)
        self.until("connector and task run", lambda: self.states() == ["RUNNING", "RUNNING"])
        self.until("numbers arrive", lambda: "numbers" in self.tool(self.broker, "topic", "list").out and
                   len(self.tool(self.broker, "consume", "numbers", "-e").lines) > 1)
        self.connect("pause", "numbers")
        self.until("they pause", lambda: self.states() == ["PAUSED", "PAUSED"])
        self.connect("resume", "numbers")
        self.until("they run again", lambda: self.states() == ["RUNNING", "RUNNING"])
        self.connect("restart", "numbers", "--tasks")
        self.connect("restart", "numbers", "--tasks", "--failed")
        self.connect("stop", "numbers")
        self.until("the task is gone", lambda: self.states() == ["STOPPED"])
        shown = json.loads(run("--output", "json", "connect", "status", "numbers", "--worker",
                               f"http://{self.worker.name}").out)
        self.assertEqual("STOPPED", shown["numbers"]["connector"]["state"])
        self.connect("delete", "numbers")
        self.assertEqual([], self.connect("list").lines)
        self.assertIn("numbers", self.connect("status", "numbers", code=1).err)

    def create(self, name, config):
        file = self.folder / f"{name}.json"
        file.write_text(json.dumps({"name": name, "config": config}))
        return self.connect("create", file)

    def test_create_warns_of_ignored_settings(self):
        sink = {"connector.class": "FileStreamSink", "topics": "lines", "file": str(self.folder / "out")}
        self.assertEqual("", self.create("copy", sink).err)
        self.assertIn("warning: fromat is ignored", self.create("copy", sink | {"fromat": "json"}).err)

    def test_an_option_wins_over_its_variable(self):
        nowhere = f"127.0.0.1:{free_port()}"
        with mock.patch.dict(os.environ, MOLDAU_CONNECT_URL=f"http://{nowhere}", MOLDAU_SCHEMA_REGISTRY=f"http://{nowhere}"):
            self.connect("list")
            self.assertRegex(run("connect", "list").err, f"{nowhere}.*\n  is a Connect worker running")
            self.assertIn(nowhere, run("schema", "list").err)
            chosen = f"127.0.0.1:{free_port()}"
            self.assertIn(chosen, run("schema", "list", "--schema-registry", f"http://{chosen}").err)

    def test_a_source_says_that_no_file_matches_and_repeats_lines_from_an_edited_offset(self):
        def lines():
            return self.tool(self.broker, "consume", "lines", "-e").lines

        self.tool(self.broker, "topic", "create", "lines")
        self.create("logs", {"connector.class": "FileStreamSource", "files": f"{self.folder}/app/*.log", "topic": "lines",
                             "value.converter": "org.apache.kafka.connect.storage.StringConverter"})
        self.until("the status has the reason", lambda: "No file matches" in self.connect("status").out)
        self.connect("status", "--strict", code=1)
        (self.folder / "app").mkdir()
        self.until("an empty folder is only noted", lambda: "Note: No file matches" in self.connect("status").out)
        self.connect("status", "--strict")
        log = self.folder / "app/a.log"
        log.write_text("one\ntwo\n")
        self.until("the lines arrive", lambda: lines() == ["one", "two"])
        self.until("the reason is gone", lambda: "No file matches" not in self.connect("status").out)
        self.connect("status", "--strict")

        self.assertIn("moldau connect stop logs", self.connect("offsets", "logs", "--reset", code=2).err)
        self.connect("stop", "logs")
        self.assertIn("--set is for sinks", self.connect("offsets", "logs", "--set", "lines:0=1", code=2).err)
        shown = self.connect("offsets", "logs", "--output", "json").json
        entry, = (one for one in shown["offsets"] if one["partition"] == {"filename": str(log)})
        self.assertEqual(entry["offset"]["position"], 8)
        entry["offset"]["position"] = 4
        (self.folder / "offsets.json").write_text(json.dumps(shown), encoding="utf-8-sig")
        self.assertIn('"position":4', self.connect("offsets", "logs", "--file", self.folder / "offsets.json").out)
        self.connect("resume", "logs")
        self.until("the second line comes again", lambda: lines() == ["one", "two", "two"])

    def wait_for_status(self, text, is_shown=True):
        self.until(f"'{text}' in the status is {is_shown}", lambda: (text in self.connect("status").out) == is_shown)

    def test_a_file_sink_names_its_missing_topic_and_then_writes_text_as_it_is(self):
        copy = self.folder / "copy.txt"
        self.create("copy", {"connector.class": "FileStreamSink", "topics": "lines", "file": str(copy)})
        self.wait_for_status("Note: No record has come from lines")
        text = '007\nMüller\n\n{"a": 1.50}\n[INFO] up\n"quoted"\n'
        self.tool(self.broker, "produce", "lines", stdin=text)
        self.until("the lines are copied", lambda: copy.read_text() == text)
        self.wait_for_status("Note:", False)

    def test_a_sink_says_that_it_has_skipped_every_record(self):
        self.tool(self.broker, "produce", "orders", "-K", "|", stdin='a|{"id":\n')
        self.create("copy", {"connector.class": "FileStreamSink", "topics": "orders", "file": str(self.folder / "copy"),
                             "format": "json", "errors.tolerance": "all"})
        self.wait_for_status("Note: Every record so far was bad")
        self.tool(self.broker, "produce", "orders", stdin='{"schema":null,"payload":1}\n')
        self.wait_for_status("Every record so far", False)

    def test_a_file_source_gives_the_remedy_for_a_folder_and_for_indented_json(self):
        (self.folder / "in").mkdir()
        (self.folder / "in/a.json").write_text(json.dumps([{"id": 1}], indent=2))
        source = {"connector.class": "FileStreamSource", "format": "json", "topic": "orders"}
        self.create("load", source | {"files": f"{self.folder}/in"})
        self.wait_for_status(f"set files={self.folder}/in/*")
        self.create("load", source | {"files": f"{self.folder}/in/*"})
        self.wait_for_status("jq -c '.[]'")

    def test_a_source_says_that_its_offsets_keep_a_new_topic_empty(self):
        (self.folder / "a.log").write_text("one\n")
        source = {"connector.class": "FileStreamSource", "file": str(self.folder / "a.log")}
        self.create("logs", source | {"topic": "old"})
        self.until("the offset is stored", lambda: '"position":4' in self.connect("offsets", "logs").out)
        self.tool(self.broker, "topic", "create", "new")
        self.create("logs", source | {"topic": "new"})
        self.wait_for_status("moldau connect offsets logs --reset")
        self.connect("stop", "logs")
        self.connect("offsets", "logs", "--reset")
        self.connect("resume", "logs")
        self.until("the line arrives", lambda: self.tool(self.broker, "consume", "new", "-e").lines)
        self.wait_for_status("Note:", False)

    def test_a_sink_follows_offsets_that_are_set_or_reset_although_its_target_keeps_them(self):
        database = sqlite3.connect(self.folder / "report.db", isolation_level=None, timeout=60)
        self.addCleanup(database.close)
        database.execute("CREATE TABLE orders (id INTEGER)")

        def wait_for(ids):
            self.until(f"the table has {ids}", lambda: [row[0] for row in database.execute("SELECT id FROM orders")] == ids)

        run("produce", "orders", stdin='{"id":0}\n{"id":1}\n{"id":2}\n', bootstrap=self.broker.bootstrap)
        self.create("report", {"connector.class": "io.confluent.connect.jdbc.JdbcSinkConnector", "topics": "orders",
                               "connection.url": f"jdbc:sqlite:{self.folder}/report.db",
                               "value.converter": "org.apache.kafka.connect.json.JsonConverter",
                               "value.converter.schemas.enable": "false"})
        wait_for([0, 1, 2])
        self.connect("stop", "report")
        self.until("the group is deleted",
                   lambda: run("group", "delete", "connect-report", bootstrap=self.broker.bootstrap).code == 0)
        self.assertEqual(self.connect("offsets", "report").rows, [["orders", "0", "-", "3"]])
        self.connect("resume", "report")
        self.wait_for_status("Note: The sink skips records of orders")
        self.wait_for_status("empty its target to avoid duplicates")
        self.connect("stop", "report")
        beyond = {"partition": {"kafka_topic": "orders", "kafka_partition": 0}, "offset": {"kafka_offset": 9}}
        accepted = self.worker.ask("PATCH", "/connectors/report/offsets", {"offsets": [beyond]})
        self.assertEqual((accepted.status, "ends at offset 3" in accepted.text), (200, True), accepted.text)
        self.connect("offsets", "report", "--set", "orders:0=3")
        self.assertEqual(self.connect("offsets", "report", "--set", "orders:0=2").rows, [["orders", "0", "2", "2"]])
        self.assertIn("ends at offset 3", self.connect("offsets", "report", "--set", "orders:0=4", code=2).err)
        self.assertIn("no such topic", self.connect("offsets", "report", "--set", "ordrs:0=1", code=2).err)
        self.connect("offsets", "report", "--set", "orders:0=0", "--set", "orders:1=0", code=2)
        self.assertEqual(self.connect("offsets", "report").rows, [["orders", "0", "2", "2"]])
        self.assertNotIn("skip", self.connect("offsets", "report", "--set", "orders:0=0").err)
        self.assertIn("skip the offsets 0 to 1 of orders:0", self.connect("offsets", "report", "--set", "orders:0=2").err)
        for wrong in ("orders", "orders=1", ":0=1", "orders:0=-1", "orders:x=1"):
            self.assertIn("TOPIC:PARTITION=OFFSET", self.connect("offsets", "report", "--set", wrong, code=2).err)
        self.connect("resume", "report")
        wait_for([0, 1, 2, 2])
        self.connect("stop", "report")
        self.assertEqual(self.connect("offsets", "report", "--reset").out, "")
        self.connect("resume", "report")
        wait_for([0, 1, 2, 2, 0, 1, 2])


if __name__ == "__main__":
    unittest.main()
