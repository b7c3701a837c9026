"""Profiles, and the order in which options, variables, files and profiles choose a cluster."""

import base64
import http.server
import os
import subprocess
import threading

from testbed.cases import FaultTest
from testbed.ports import free_port
from testbed.tool import Done


class Recorder(http.server.BaseHTTPRequestHandler):
    """An empty registry or worker, which notes each request's login."""

    def do_GET(self):
        self.server.logins.append(base64.b64decode(self.headers.get("Authorization", "").removeprefix("Basic ")).decode())
        self.send_response(200)
        self.send_header("Content-Length", "2")
        self.end_headers()
        self.wfile.write(b"[]")

    def log_message(self, *_):
        pass


class Profiles(FaultTest):
    def call(self, *words, stdin="", code=0, **variables):
        environment = {name: value for name, value in os.environ.items() if not name.startswith("MOLDAU_")}
        environment.update({f"MOLDAU_{name}": value for name, value in variables.items()}, XDG_CONFIG_HOME=str(self.folder))
        done = Done(subprocess.run([os.environ["MOLDAU_BIN"], *words], input=stdin, text=True, timeout=60,
                                   capture_output=True, env=environment, cwd=self.folder, check=False))
        self.assertEqual(done.code, code, done.err)
        return done

    def cluster_with_topic(self, name):
        broker = self.broker_on(self.folder / name, {})
        broker.start()
        self.tool(broker, "topic", "create", name)
        (self.folder / f"{name}.properties").write_text(f"bootstrap.servers={broker.bootstrap}\n")
        return broker.bootstrap

    def service(self):
        server = http.server.HTTPServer(("127.0.0.1", 0), Recorder)
        server.logins = []
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        return f"http://127.0.0.1:{server.server_port}", server.logins

    def topics(self, *words, **variables):
        return [row[0] for row in self.call("topic", "list", *words, **variables).rows]

    def test_an_option_beats_a_variable_which_beats_the_current_profile(self):
        live, test = self.cluster_with_topic("live"), self.cluster_with_topic("test")
        self.call("profile", "set", "live", "-b", live)
        self.call("profile", "set", "test", "--command-config", "test.properties", BOOTSTRAP_SERVER=live)
        self.assertEqual(self.call("profile", "list").rows, [["live", "yes", live], ["test", "no", test]])
        self.assertEqual(self.topics(), ["live"])
        for variables in {"BOOTSTRAP_SERVER": test}, {"PROFILE": "test"}, {"COMMAND_CONFIG": "test.properties"}:
            self.assertEqual(self.topics(**variables), ["test"])
            self.assertEqual(self.topics("--profile", "live", **variables), ["live"])
            self.assertEqual(self.topics("-b", live, **variables), ["live"])
        self.call("profile", "use", "test")
        self.assertEqual(self.topics(), ["test"])
        self.call("profile", "set", "test", "--user", "alice", stdin="secret\n")
        self.assertEqual(self.topics("-b", live), ["live"], "the profile's login stays away from another cluster")
        self.assertIn("live, test", self.call("--profile", "tset", "topic", "list", code=2).err)
        self.call("--profile", "", "topic", "list", code=2)
        self.call("profile", "delete", "test")
        self.assertEqual(self.call("profile", "list").rows, [["live", "no", live]])

    def test_a_change_is_refused_if_a_variable_and_a_named_file_lead_to_different_clusters(self):
        live = self.cluster_with_topic("live")
        self.cluster_with_topic("test")
        (self.folder / "down.properties").write_text(f"bootstrap.servers=127.0.0.1:{free_port()}\n")
        for file in "test.properties", "down.properties":
            refused = self.call("--command-config", file, "topic", "delete", "live", code=2, BOOTSTRAP_SERVER=live)
            self.assertIn("MOLDAU_BOOTSTRAP_SERVER", refused.err)
        self.call("kafka-topics", "--command-config", "test.properties", "--delete", "--topic", "live", code=1,
                  BOOTSTRAP_SERVER=live)
        read = self.call("--command-config", "test.properties", "topic", "list", BOOTSTRAP_SERVER=live)
        self.assertEqual(read.rows[0][0], "live")
        self.assertIn("MOLDAU_BOOTSTRAP_SERVER overrides", read.err)
        self.call("--command-config", "test.properties", "topic", "create", "chosen", "-b", live, BOOTSTRAP_SERVER=live)
        alias = live.replace("127.0.0.1", "localhost")
        self.assertNotEqual(alias, live)
        self.call("--command-config", "live.properties", "topic", "delete", "live", BOOTSTRAP_SERVER=alias)
        self.assertEqual(self.topics("-b", live), ["chosen"])

    def test_the_login_goes_to_the_profiles_own_services_only(self):
        (own, own_logins), (other, other_logins) = self.service(), self.service()
        password = r'ü:=#\n"${x} y'
        self.call("profile", "set", "live", "-b", f"127.0.0.1:{free_port()}", "--user", "alice", "--schema-registry", own,
                  "--connect", own, stdin=password + "\n")
        for command, option, variable in (("schema", "--schema-registry", "SCHEMA_REGISTRY"),
                                          ("connect", "-w", "CONNECT_URL")):
            self.call(command, "list")
            self.call(command, "list", "--profile", "live", **{variable: other})
            self.call(command, "list", option, other)
            self.call(command, "list", **{variable: other})
            self.call(command, "delete", "x", "--command-config", "moldau/profiles/live.properties", code=2,
                      **{variable: other})
        self.assertEqual((own_logins, other_logins), ([f"alice:{password}"] * 4, [""] * 4))
        self.assertIn("sasl.password=(hidden)", self.call("profile", "show").lines)
        self.assertEqual((self.folder / "moldau/profiles/live.properties").stat().st_mode & 0o777, 0o600)

    def test_a_typed_login_replaces_a_stored_one_of_the_other_form(self):
        url, logins = self.service()
        jaas = ['-Xsasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required '
                'username="bob" password="b";']
        self.call("profile", "set", "live", "-b", f"127.0.0.1:{free_port()}", "--user", "alice", "--schema-registry", url,
                  stdin="a\n")
        for login in jaas, ["-Xsasl.username=carol", "-Xsasl.password=c"]:
            self.call("schema", "list", *login)
            self.call("profile", "set", "live", *login)
            self.call("schema", "list")
        self.assertEqual(logins, ["bob:b", "bob:b", "carol:c", "carol:c"])

    def test_a_profile_doesnt_fall_back_to_this_machines_services(self):
        self.call("profile", "set", "staging", "-b", f"127.0.0.1:{free_port()}")
        self.assertIn("names no worker", self.call("connect", "list", code=2).err)
        self.assertIn("names no schema registry", self.call("--profile", "staging", "schema", "list", code=2).err)
        self.call("connect", "list", "-w", self.service()[0])

    def test_a_profile_without_a_registry_reads_records_without_one(self):
        self.call("profile", "set", "live", "-b", self.cluster_with_topic("live"))
        self.call("produce", "live", stdin="plain\n")
        self.assertEqual(self.call("consume", "live", "-e", "--rows").lines, ["plain"])
        self.call("produce", "live", stdin="\0\0\0\0\7\2\n")
        for words, code in (["--rows"], 1), (["--value-type", "registry"], 2):
            self.assertIn("no schema registry is set", self.call("consume", "live", "-e", *words, code=code).err)
        url, logins = self.service()
        for words, variables in (([f"--schema-registry={url}"], {}), ([f"-Xschema.registry.url={url}"], {}),
                                 ([], {"SCHEMA_REGISTRY": url})):
            logins.clear()
            self.call("consume", "live", "-e", "--rows", *words, code=1, **variables)
            self.assertTrue(logins, words)

    def test_show_hides_every_secret(self):
        self.call("profile", "set", "live", "-b", "localhost:1")
        names = ("sasl.jaas.config", "sasl.oauthbearer.config", "ssl.keystore.key", "ssl.key.pem", "basic.auth.user.info",
                 "bearer.auth.token", "moldau.connect.user", "sasl.oauthbearer.assertion.private.key.passphrase")
        with open(self.folder / "moldau/profiles/live.properties", "a") as file:
            file.writelines(f"{name}=swordfish\n" for name in names)
        shown = self.call("profile", "show").lines
        self.assertEqual({line.partition("=")[0] for line in shown if line.endswith("=(hidden)")}, set(names))

    def test_a_mistake_stores_nothing(self):
        for words, cause in ((["../x", "-b", "localhost:1"], "name"), (["x"], "-b HOST:PORT"),
                             (["x", "-b", "localhost:1", "--ca", "gone.crt"], "gone.crt"),
                             (["x", "-b", "localhost:1", "--connect", "localhost:2"], "http://"),
                             (["x", "-b", "localhost:1", "-X", "security.protocol=TLS"], "security.protocol")):
            self.assertIn(cause, self.call("profile", "set", *words, code=2).err)
        self.assertEqual(self.call("profile", "list", "--output", "json").json, [])
