"""Runs the guide's page "Secure a cluster", for a new cluster and for a running one, and the folder of apply.md.

Only the ports are free ones.
"""

import collections
import os
import re
import shutil
import socket
import ssl
import subprocess
import textwrap
import threading
from pathlib import Path

from testbed import ROOT
from testbed.cases import FaultTest
from testbed.guide import fenced_blocks
from testbed.ports import free_port
from testbed.process import die_with_parent
from testbed.waiting import TIMEOUT_SECONDS

FILE = re.compile(r"<!-- file: (\S+) -->\n((?:\n|    .+\n)+)")


class Page(FaultTest):
    def setUp(self):
        super().setUp()
        self.ports = collections.defaultdict(free_port)
        self.environment = {name: value for name, value in os.environ.items() if name != "MOLDAU_PROFILE"}
        self.environment.update(PATH=f"{Path(os.environ['MOLDAU_BIN']).parent}:{os.environ['PATH']}",
                                XDG_CONFIG_HOME=str(self.folder))

    def with_free_ports(self, text):
        return re.sub(r"(localhost:|admin\.port=)(\d+)", lambda found: f"{found[1]}{self.ports[int(found[2])]}", text)

    def read(self, page):
        """The page's files, and the commands of each section."""
        text = (ROOT / "docs/guide" / page).read_text()
        prose = self.with_free_ports(FILE.sub("", text)).replace("\\\n", "")
        sections = re.findall(r"^##+ (.+?)\n(.*?)(?=^##+ |\Z)", prose, re.MULTILINE | re.DOTALL)
        return ({name: textwrap.dedent(block) for name, block in FILE.findall(text)},
                {name: re.findall(r"^    (.+)$", body, re.MULTILINE) for name, body in sections})

    def attempt(self, line):
        return subprocess.run(["bash", "-c", line], cwd=self.folder, env=self.environment, stdin=subprocess.DEVNULL,
                              capture_output=True, text=True, timeout=TIMEOUT_SECONDS, check=False)

    def shell(self, *lines):
        printed = ""
        for line in lines:
            done = self.attempt(line)
            self.assertEqual(done.returncode, 0, f"{line}\n{done.stdout}{done.stderr}\n{self.logs()}")
            printed += done.stdout
        return printed

    def spawn(self, line, name, stdin=subprocess.DEVNULL):
        with (self.folder / f"{name}.log").open("wb") as out:
            process = subprocess.Popen(["bash", "-c", f"exec {line}"], cwd=self.folder, env=self.environment, stdin=stdin,
                                       stdout=out, stderr=out, preexec_fn=die_with_parent)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        return process

    def log(self, name):
        return (self.folder / f"{name}.log").read_text()

    def logs(self):
        return "\n".join(f"{log.name}:\n{log.read_text()[-1500:]}" for log in sorted(self.folder.glob("*.log")))

    def until_logged(self, name, words):
        self.until(f"{name} says '{words}'", lambda: words in self.log(name), details=self.logs)

    def until_succeeds(self, line):
        self.until(line, lambda: self.attempt(line).returncode == 0, details=lambda: f"{self.attempt(line)}\n{self.logs()}")


class NewCluster(Page):
    def served_certificate(self, port):
        context = ssl.create_default_context(cafile=self.folder / "secure/ca.crt")
        context.verify_flags |= ssl.VERIFY_X509_STRICT
        with socket.create_connection(("localhost", self.ports[port]), timeout=TIMEOUT_SECONDS) as plain, \
                context.wrap_socket(plain, server_hostname="localhost") as secure:
            return secure.getpeercert(binary_form=True)

    def follow_the_page(self):
        files, sections = self.read("security.md")
        setup = "Start the nodes", "Start a worker and the console", "Add an application", "Connect a client"
        self.assertLessEqual(sum(len(sections[name]) for name in setup), 15)
        (self.folder / "shop.properties").write_text(self.with_free_ports(files["shop.properties"]))
        generate, *starts, store, use = sections["Start the nodes"]
        self.shell(generate)
        for file in self.folder.glob("secure/**/*.properties"):
            file.write_text(self.with_free_ports(file.read_text()))
        for number, line in enumerate(starts, 1):
            self.spawn(line, f"node{number}")
        for number in 1, 2, 3:
            self.until_logged(f"node{number}", "data in ")
        *grants, worker, console = sections["Start a worker and the console"]
        self.shell(store, use, *grants)
        self.worker = self.spawn(worker, "worker")
        self.spawn(f"{console} --listen localhost:{self.ports[8080]}", "console")
        self.until_logged("console", "https://")
        self.until_succeeds("moldau connect list")
        self.shell(*sections["Add an application"], *sections["Connect a client"])
        self.assertIn("User:billing", self.shell(*sections["ACLs"]))
        self.shell(*sections["Quotas"])

    def test_all_parts_work_together_and_let_in_nobody_else(self):
        self.follow_the_page()
        for name in "node1", "worker", "console":
            self.assertNotRegex(self.log(name), "ignored|no effect")
        self.assertEqual(self.shell("moldau --command-config shop.properties consume orders -e"), "first order\n")
        self.assertNotIn("ANONYMOUS", self.shell("moldau cluster clients"))

        (self.folder / "row.avsc").write_text('{"type": "record", "name": "R", "fields": [{"name": "id", "type": "int"}]}')
        (self.folder / "sink.properties").write_text("name=sink\nconnector.class=FileStreamSink\ntopics=rows\nfile=out\n")
        (self.folder / "out").touch()
        self.shell("moldau topic create rows", "moldau acl add connect --operation Read --topic rows",
                   """echo '{"id": 4711}' | moldau produce rows --value-schema row.avsc""",
                   "moldau connect create sink.properties")
        self.until("the sink decodes the row", lambda: "4711" in (self.folder / "out").read_text(), details=self.logs)

        (self.folder / "named").touch()
        self.shell("(sed s/=out/=named/ sink.properties; echo value.converter=io.confluent.connect.avro.AvroConverter) "
                   "| moldau connect create - --name named")
        self.until("a named converter has the worker's registry", lambda: "4711" in (self.folder / "named").read_text(),
                   details=self.logs)

        self.apply_the_guides_folder()

        with_certificate = (f"moldau -b localhost:{self.ports[9094]} -X security.protocol=SSL "
                            "-X ssl.ca.location=secure/ca.crt topic list -X ssl.keystore.location=secure/")
        self.shell(with_certificate + "node-2/node.pem")
        self.shell("moldau profile set nobody --command-config secure/admin.properties -X moldau.share.login=false")
        for line, cause in (("moldau --command-config shop.properties topic delete orders", "isn't allowed"),
                            ("moldau -X sasl.username=shop -X sasl.password=shop-secret cluster health", "User:shop"),
                            (f"moldau schema list --schema-registry http://localhost:{self.ports[8081]}", "https://"),
                            ("moldau --profile nobody connect list", "needs a user name"),
                            ("moldau --profile nobody schema list", "(schema.registry.ssl.truststore.location)"),
                            ("moldau --profile nobody schema list -X schema.registry.ssl.ca.location=secure/ca.crt", "401"),
                            (with_certificate + "connect/connect.pem --timeout 1000", "moldau: ")):
            refused = self.attempt(line)
            self.assertEqual(refused.returncode, 1, line)
            self.assertIn(cause, refused.stderr)

        before = {port: self.served_certificate(port) for port in (9092, 8081, 8083, 8080)}
        self.shell("moldau cluster generate secure --renew")
        self.until("new certificates are served", lambda: all(self.served_certificate(port) != old
                                                              for port, old in before.items()), details=self.logs)

        self.shell("moldau cluster generate secure --hosts localhost,localhost,localhost,localhost")
        added = self.folder / "secure/node-4/server.properties"
        added.write_text(self.with_free_ports(added.read_text()))
        self.spawn(f"moldau start {added}", "node4")
        self.until_logged("node4", "data in ")
        self.until_succeeds("moldau cluster health")
        self.change_the_password()

    def apply_the_guides_folder(self):
        """The files of apply.md, for a team whose user is new."""
        team, binding, *_, sink = (block.replace("shop", "store") for block in fenced_blocks("apply.md", "yaml"))
        folder = self.folder / "kafka"
        folder.mkdir()
        (folder / "store.yaml").write_text(team)
        cluster = re.search(r"cluster (\S+) at", self.attempt("moldau diff kafka/").stderr)[1]
        (folder / "moldau.yaml").write_text(re.sub(r"cluster: \S+", f"cluster: '{cluster}'", binding) +
                                            self.with_free_ports("  worker: https://localhost:8083\n"))
        sink = sink.replace("state: stopped", "state: running").replace("/var/lib/archive/", "")
        (folder / "archive.yaml").write_text(re.sub(r".*login.*\n", "", sink))
        self.assertIn("no ACL lets User:connect read the topic store-orders", self.attempt("moldau diff kafka/").stderr)
        (folder / "archive.yaml").write_text(sink)
        (self.folder / "orders.txt").touch()
        done = self.attempt("MOLDAU_SECRET_STORE_PASSWORD=choose-one moldau apply kafka/ --prune all")
        self.assertEqual((done.returncode, "warning" in done.stderr), (0, False), done.stderr)
        self.shell("""echo '{"id": 815}' | moldau produce store-orders""")
        self.until("the team's sink writes", lambda: "815" in (self.folder / "orders.txt").read_text(), details=self.logs)

    def change_the_password(self):
        old = (self.folder / "secure/admin.password").read_text().strip()
        (self.folder / "secure/admin.password").write_text("changed\n")
        self.shell(*fenced_blocks("security.md", "sh")[-1].splitlines())
        self.worker.terminate()
        self.worker.wait(TIMEOUT_SECONDS)
        self.spawn("moldau connect distributed secure/connect/connect.properties", "worker")
        self.until_succeeds("moldau topic list && moldau connect list")
        self.assertIn("refused the user name", self.attempt(f"moldau connect list --user admin:{old}").stderr)

    def test_generated_files_are_private_and_never_replaced_unasked(self):
        self.shell("moldau cluster generate secure --for-package --hosts a.example,b.example,192.0.2.1")
        files = {path: path.read_bytes() for path in self.folder.glob("secure/**/*.*")}
        self.assertEqual({(path.suffix == ".crt", path.stat().st_mode & 0o777) for path in files},
                         {(False, 0o600), (True, 0o644)})
        self.assertIn(b"=/etc/moldau/node.pem", files[self.folder / "secure/node-3/server.properties"])
        self.assertIn("nothing was changed", self.shell("moldau cluster generate secure"))
        shutil.copytree(self.folder / "secure/node-1", self.folder / "used")
        for words in "secure --hosts c,d,e", "new --hosts a,b", "new --hosts a:9092", "new --renew", "used":
            self.assertEqual(self.attempt(f"moldau cluster generate {words}").returncode, 2, words)
        self.assertEqual({path: path.read_bytes() for path in self.folder.glob("secure/**/*.*")}, files)
        self.assertFalse((self.folder / "new").exists())


class RunningCluster(Page):
    def start(self, number, lines_of_node_1):
        for line in lines_of_node_1.split():
            name, value = line.split("=", 1)
            if name != "controller.quorum.voters":
                value = re.sub(r"(:|node-|data-)1", rf"\g<1>{number}", value)
            elif self.has_dynamic_quorum:
                name, value = "controller.quorum.bootstrap.servers", re.sub(r"\d@", "", value)
                self.properties[number].pop("controller.quorum.voters", None)
            self.properties[number][name] = self.with_free_ports(value)
        self.properties[number].update({"node.id": number, "moldau.admin.port": -1})
        file = self.folder / f"node{number}.properties"
        file.write_text("".join(f"{name}={value}\n" for name, value in self.properties[number].items()))
        self.processes[number] = self.spawn(f"moldau start {file}", f"node{number}")

    def restart_all(self, lines, operator):
        for number in 1, 2, 3:
            self.shell(f"moldau {operator} cluster may-stop {number} --wait 10m")
            self.processes[number].terminate()
            self.assertEqual(self.processes[number].wait(TIMEOUT_SECONDS), 0)
            self.start(number, lines)
            self.until_logged(f"node{number}", "data in ")
        self.until_succeeds(f"moldau {operator} cluster health")

    def while_producing(self, client, work):
        """The producer fails if one record isn't acknowledged."""
        producer = self.spawn(f"moldau {client} --timeout 60000 produce orders", "producer", subprocess.PIPE)
        stop = threading.Event()

        def feed():
            while not stop.wait(0.02):
                producer.stdin.write(b"%d\n" % self.sent)
                producer.stdin.flush()
                self.sent += 1

        feeder = threading.Thread(target=feed)
        feeder.start()
        try:
            work()
        finally:
            stop.set()
            feeder.join()
            producer.stdin.close()
        self.assertEqual(producer.wait(TIMEOUT_SECONDS), 0, self.logs())

    def test_a_producer_loses_nothing_with_a_static_quorum(self):
        self.follow_the_page(has_dynamic_quorum=False)

    def test_a_producer_loses_nothing_with_a_dynamic_quorum(self):
        self.follow_the_page(has_dynamic_quorum=True)

    def follow_the_page(self, has_dynamic_quorum):
        self.has_dynamic_quorum = False
        self.properties, self.processes, self.sent = collections.defaultdict(dict), {}, 0
        files, sections = self.read("security.md")
        first = self.read("cluster.md")[0]["node1.properties"]
        for number in 1, 2, 3:
            self.start(number, first)
        for number in 1, 2, 3:
            self.until_logged(f"node{number}", "data in ")
        anonymous = self.with_free_ports("-b localhost:19092,localhost:29092,localhost:39092")
        self.shell(f"moldau {anonymous} topic create orders -p 3", *sections["Make certificates"])
        if has_dynamic_quorum:
            self.until_succeeds(f"moldau {anonymous} cluster update-features kraft.version=1")
            self.has_dynamic_quorum = True
        self.while_producing(anonymous, lambda: self.restart_all(files["round-1"], anonymous))
        self.shell(*sections["Move the clients"])
        shop = "-X sasl.username=shop -X sasl.password=shop-secret"
        self.while_producing(shop, lambda: [self.restart_all(files[name], "") for name in ("round-2", "round-3")])
        self.assertIn("User:shop", self.shell(*sections["Round 3: close the open listeners"]))
        self.assertEqual(sorted(map(int, self.shell(f"moldau {shop} consume orders -e").split())), list(range(self.sent)))
        self.assertEqual(self.attempt(f"moldau {anonymous} --timeout 500 topic list").returncode, 1)
        self.shell(*sections["If nobody can log in"])
