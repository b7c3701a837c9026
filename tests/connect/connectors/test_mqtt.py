"""The MQTT connectors in a real worker, against Mosquitto and its own clients."""

import base64
import os
import signal
import subprocess
import unittest

from examples import ExampleTest
from testbed import certificates
from testbed.guide import example
from testbed.process import die_with_parent
from testbed.servers.mosquitto import Mosquitto

SOURCE, SINK = "sensors-source", "commands-sink"


class MqttTest(ExampleTest):
    def start_server(self, *guarded_settings):
        self.server = Mosquitto(self.folder, *guarded_settings).start()
        self.addCleanup(self.server.kill)

    def config(self, name, more=None):
        uri = {"mqtt.server.uri": f"tcp://127.0.0.1:{self.server.port}"}
        return example("mqtt.md", f"{name}.properties") | uri | (more or {})

    def start_connector(self, name, more=None):
        self.start_worker(self.write("connector.properties", self.config(name, more)))
        self.worker.wait_until_ready()

    def start_source(self, more=None):
        self.await_packet("SUBACK", lambda: self.start_connector(SOURCE, more))

    def await_packet(self, packet, action):
        line = f"Sending {packet} to moldau-"
        before = self.server.count_in_log(line)
        action()
        self.until_there(f"the server has sent {packet}", lambda: self.server.count_in_log(line) > before)

    def records(self, topic="sensors", form="%s"):
        return self.tool(self.broker, "consume", topic, "-e", "-f", f"{form}\\n").lines

    def task_status(self, name):
        return ((self.worker.ask("GET", f"/connectors/{name}/status").json or {}).get("tasks") or [{}])[0]

    def assert_task_fails(self, name, more, message):
        self.worker.create(name, self.config(SOURCE if "source" in name else SINK, more) | {"name": name})
        self.until_there(f"{name} has failed", lambda: self.task_status(name).get("state") == "FAILED")
        self.assertIn(message, self.task_status(name)["trace"])

    def subscribe(self):
        """Returns a function that lists the topics and payloads so far. The subscriber's session outlives a restart."""
        output = self.folder / "received"
        command = ["mosquitto_sub", "-h", "127.0.0.1", "-p", str(self.server.port), "-t", "#", "-q", "1", "-c", "-i",
                   "judge", "-F", "%t %x"]
        with open(output, "wb") as file:
            subscriber = subprocess.Popen(command, stdout=file, preexec_fn=die_with_parent)
        self.addCleanup(subscriber.wait)
        self.addCleanup(subscriber.kill)
        self.until("the subscriber is ready", lambda: self.server.count_in_log("Sending SUBACK to judge"))

        def received():
            lines = [line.rpartition(" ") for line in output.read_text().split("\n")[:-1]]
            return [(topic, bytes.fromhex(payload)) for topic, _, payload in lines]

        return received


class Source(MqttTest):
    def setUp(self):
        super().setUp()
        self.tool(self.broker, "topic", "create", "sensors", "-p", 1)

    def check_kills(self, version, qos):
        self.start_server()
        more = {"mqtt.version": version, "mqtt.qos": qos}
        sent = []

        def publish(count):
            lines = [str(number) for number in range(len(sent), len(sent) + count)]
            self.server.publish_lines("sensors/a", lines, qos)
            sent.extend(lines)

        def await_all():
            self.until_there("every message has arrived", lambda: list(dict.fromkeys(self.records())) == sent)

        self.start_source(more)
        publish(500)
        await_all()
        # The worker takes these, but they never reach Kafka's log.
        os.kill(self.broker.pid, signal.SIGSTOP)
        self.await_packet("PUBLISH", lambda: publish(500))
        self.until_there("the task reports the stall", lambda: "waiting for the brokers" in str(self.task_status(SOURCE)))
        self.kill_worker()
        self.broker.kill()
        self.broker.start()
        publish(2000)
        for _ in range(2):
            self.start_source(more)
            self.kill_worker()
        self.start_source(more)
        await_all()
        self.server.stop()
        self.until_there("the task reports the outage", lambda: "MQTT server" in str(self.task_status(SOURCE)))
        self.server.start()
        publish(500)
        await_all()

    def test_no_message_is_lost_through_kills_with_3_1_1_and_qos_1(self):
        self.check_kills("3.1.1", 1)

    def test_no_message_is_lost_through_kills_with_5_and_qos_2(self):
        self.check_kills("5", 2)

    def test_a_clean_restart_repeats_nothing_and_drops_removed_filters(self):
        self.start_server()
        self.start_source({"mqtt.topics": "sensors/#,old"})
        self.server.publish_lines("old", range(300))
        self.until_there("all have arrived", lambda: len(self.records()) >= 300)
        self.assertEqual(0, self.worker.stop())
        self.start_source()
        self.until_there("the filter is removed", lambda: self.server.count_in_log("Sending UNSUBACK"))
        self.server.publish("old", b"unwanted")
        self.server.publish("sensors/a", b"last")
        self.until_there("the last has arrived", lambda: "last" in self.records())
        self.assertEqual([*map(str, range(300)), "last"], self.records())

    def test_a_subscription_that_outlives_an_offset_reset_warns(self):
        self.start_server()
        self.start_source({"mqtt.topics": "old/+"})
        self.worker.stop()
        (self.folder / "offsets").unlink(missing_ok=True)
        self.start_source()
        self.server.publish("old/a", b"unwanted")
        self.until_there("the task warns", lambda: "old/a matches no filter" in self.worker.log_text())

    def test_bytes_topics_and_properties_arrive_unchanged(self):
        self.start_server()
        self.start_source({"mqtt.version": "5"})
        payloads = [b"", b"\0\xff\n", *(self.random.randbytes(size) for size in (127, 16_384, 300_000))]
        for payload in payloads:
            self.server.publish("sensors/Süd 1", payload, "-V", "5", "-D", "publish", "user-property", "unit", "°C",
                                "-D", "publish", "content-type", "x/y", "-D", "publish", "user-property", "mqtt.qos", "0")
        self.until_there("all have arrived", lambda: len(self.records(form="%k")) == len(payloads))
        self.assertEqual({"sensors/Süd 1"}, set(self.records(form="%k")))
        for headers in self.records(form="%h"):
            self.assertRegex(headers, "mqtt.qos=1,mqtt.retained=false,mqtt.duplicate=false,mqtt.content.type=x/y,unit=°C,"
                                      "mqtt.user.mqtt.qos=0$")
        values = subprocess.run([os.environ["MOLDAU_BIN"], "-b", self.broker.bootstrap, "consume", "sensors", "-e", "-f",
                                 "%R%s"], stdout=subprocess.PIPE, check=True).stdout
        self.assertEqual(b"".join(len(one).to_bytes(4) + one for one in payloads), values)

    def test_a_lost_session_warns_and_an_oversized_message_fails_the_task(self):
        self.start_server()
        self.start_source({"mqtt.max.packet.bytes": 65536})
        self.server.publish("sensors/a", b"first")
        self.until_there("the first has arrived", self.records)
        self.server.kill()
        self.await_packet("SUBACK", self.server.start)
        self.assertIn("no longer has the session", self.worker.log_text())
        self.server.publish("sensors/a", b"x" * 70_000)
        self.until_there("the task has failed", lambda: self.task_status(SOURCE)["state"] == "FAILED")
        self.assertIn("mqtt.max.packet.bytes", self.task_status(SOURCE)["trace"])
        self.kill_worker()
        self.start_source()
        self.until_there("the message has waited on the server", lambda: "70000" in self.records(form="%S"))

    def test_check_shows_messages_and_leaves_the_running_source_alone(self):
        self.start_server()
        self.start_source()
        self.server.publish("sensors/a", b"kept", "-r")
        config = self.write("check.properties", self.config(SOURCE))
        shown = self.tool(self.broker, "connect", "check", config, "--records", 1, "--worker-config",
                          self.write("check-worker.properties", self.worker.properties))
        self.assertEqual(b"kept", base64.b64decode(shown.json["value"]))
        self.assertEqual(1, self.server.count_in_log(f"Sending CONNACK to moldau-{SOURCE}"))

    def test_tls_with_key_stores_and_a_password(self):
        authority = certificates.Authority(self.folder / "certificates")
        stranger = certificates.Authority(self.folder / "certificates", "stranger")
        server, client = authority.issue("server", hosts="IP:127.0.0.1"), authority.issue("client")
        passwords = self.folder / "passwords"
        subprocess.run(["mosquitto_passwd", "-b", "-c", passwords, "me", "pass word"], check=True)
        self.start_server(f"cafile {authority.certificate}", f"certfile {server.certificate}", f"keyfile {server.key}",
                          "require_certificate true", f"password_file {passwords}")
        secure = {"mqtt.server.uri": f"ssl://127.0.0.1:{self.server.guarded_port}", "mqtt.username": "me",
                  "mqtt.password": "pass word", "mqtt.ssl.trust.store.path": authority.certificate,
                  "mqtt.ssl.key.store.path": client.pkcs12, "mqtt.ssl.key.store.password": certificates.PASSWORD}
        self.start_source(secure)
        self.worker.create(SINK, self.config(SINK, secure | {"transforms.route.replacement": "sensors/$1"}))
        large = "y" * 300_000
        self.tool(self.broker, "produce", "commands", stdin=f"{large}\n")
        self.until_there("the message has made the round trip", lambda: self.records() == [large])
        self.assert_task_fails("source-1", secure | {"mqtt.password": "wrong"}, "not authorized")
        self.assert_task_fails("source-2", secure | {"mqtt.ssl.trust.store.path": stranger.certificate},
                               "certificate is refused")
        self.assert_task_fails("source-4", secure | {"mqtt.ssl.key.store.path": "", "mqtt.ssl.key.store.password": ""},
                               "(mqtt.ssl.key.store.path)")
        self.assert_task_fails("source-3", secure | {"mqtt.server.uri": f"ssl://localhost:{self.server.guarded_port}"},
                               "hostname mismatch")


class Sink(MqttTest):
    def check_kills(self, version, qos):
        self.start_server()
        received = self.subscribe()
        more = {"mqtt.version": version, "mqtt.qos": qos, "tasks.max": 2, "mqtt.retained.enabled": "false"}
        self.tool(self.broker, "topic", "create", "commands", "-p", 2)
        sent = set()

        def produce():
            lines = [str(number) for number in range(len(sent), len(sent) + 3000)]
            self.tool(self.broker, "produce", "commands", "-K", "|", stdin="".join(f"{one}|{one}\n" for one in lines))
            sent.update(("devices/commands", one.encode()) for one in lines)

        def await_all():
            self.until_there("every record has arrived", lambda: set(received()) == sent)

        produce()
        self.start_connector(SINK, more)
        await_all()
        # The sink writes these to a socket that nobody reads, and must not commit them.
        os.kill(self.server.pid, signal.SIGSTOP)
        self.kill_worker()
        self.start_connector(SINK, more | {"mqtt.connect.timeout.seconds": 1})
        produce()
        self.until_there("the task reports the stall", lambda: "no response" in str(self.task_status(SINK)))
        self.kill_worker()
        os.kill(self.server.pid, signal.SIGCONT)
        self.start_connector(SINK, more)
        await_all()
        self.server.stop()
        produce()
        self.until_there("the task reports the outage", lambda: "MQTT server" in str(self.task_status(SINK)))
        self.server.start()
        await_all()

    def test_no_record_is_lost_through_kills_with_3_1_1_and_qos_2(self):
        self.check_kills("3.1.1", 2)

    def test_no_record_is_lost_through_kills_with_5_and_qos_1(self):
        self.check_kills("5", 1)

    def test_refused_records_go_to_the_dead_letter_topic_and_a_missing_right_fails_the_task(self):
        rights = self.folder / "rights"
        rights.write_text("topic readwrite devices/#\n")
        self.start_server("allow_anonymous true", f"acl_file {rights}", "max_packet_size 1000")
        received = self.subscribe()
        guarded = {"mqtt.server.uri": f"tcp://127.0.0.1:{self.server.guarded_port}", "mqtt.version": "5",
                   "errors.tolerance": "all", "errors.deadletterqueue.topic.name": "refused",
                   "errors.deadletterqueue.topic.replication.factor": 1}
        self.tool(self.broker, "produce", "commands", stdin=f"first\n{'x' * 2000}\nlast\n")
        self.start_connector(SINK, guarded | {"mqtt.qos": 0})
        self.until_there("the others have arrived", lambda: [one for _, one in received()] == [b"first", b"last"])
        self.assertEqual(["x" * 2000], self.records("refused"))
        self.assertEqual(b"last\n", self.server.run_client("mosquitto_sub", "-t", "devices/commands", "-C", 1))
        self.assert_task_fails("sink-1", guarded | {"transforms.route.replacement": "secret/$1"}, "not authorized")

    def test_a_record_over_which_a_3_1_1_server_disconnects_is_named(self):
        self.start_server("max_packet_size 1000")
        received = self.subscribe()
        self.tool(self.broker, "produce", "commands", stdin=f"a\nb\n{'x' * 5000}\nc\n")
        self.start_connector(SINK)
        self.until_there("the status names the record",
                         lambda: "commands-0 offset 2, a value of 5000 bytes" in str(self.task_status(SINK)))
        self.until_there("the earlier records have arrived", lambda: {one for _, one in received()} == {b"a", b"b"})


if __name__ == "__main__":
    unittest.main()
