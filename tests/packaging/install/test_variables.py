"""The image's scripts by themselves: variables in, a properties file or a refusal out. moldau checks, but never starts."""

import os
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

from testbed import ROOT
from testbed.waiting import wait_until

SCRIPTS = ROOT / "packaging/container/scripts"
# It stands in for the program: `config show` and Kafka's tools are the real ones, and other commands print their words.
RECORDER = f"""#!/bin/sh
case $1 in config | kafka-*) exec '{os.environ["MOLDAU_BIN"]}' "$@" ;; esac
printf '%s\\n' "$@"
"""
NODE = {"KAFKA_PROCESS_ROLES": "broker,controller", "KAFKA_NODE_ID": "1", "KAFKA_CONTROLLER_LISTENER_NAMES": "CONTROLLER",
        "KAFKA_CONTROLLER_QUORUM_VOTERS": "1@localhost:9093", "KAFKA_LISTENERS": "PLAINTEXT://:9092,CONTROLLER://:9093"}
BITNAMI = {name.replace("KAFKA_", "KAFKA_CFG_"): value for name, value in NODE.items()}
WORKER = {"CONNECT_BOOTSTRAP_SERVERS": "broker:9092"}
DEBEZIUM = {"BOOTSTRAP_SERVERS": "broker:9092", "CONFIG_STORAGE_TOPIC": "configs", "OFFSET_STORAGE_TOPIC": "offsets"}


class Scripts(unittest.TestCase):
    def setUp(self):
        self.folder = Path(tempfile.mkdtemp(prefix="moldau-variables-"))
        self.addCleanup(shutil.rmtree, self.folder)
        self.write("moldau", RECORDER).chmod(0o755)

    def write(self, name, text):
        (self.folder / name).parent.mkdir(parents=True, exist_ok=True)
        (self.folder / name).write_text(text)
        return self.folder / name

    def call(self, words, variables, text=""):
        return subprocess.run(words, env={"PATH": f"{self.folder}:/usr/bin:/bin", **variables}, cwd=self.folder,
                              input=text, capture_output=True, text=True, timeout=60)

    def start(self, variables, *words):
        paths = ("properties_folder=$PWD broker_file=$PWD/mounted worker_file=$PWD/mounted-worker "
                 "secrets_folder=$PWD/secrets broker_fallback_file=$PWD/fallback data_folders=($PWD/data $PWD/other-data) "
                 "bitnami_volume=$PWD/volume bitnami_config_folders=($PWD/config) bitnami_init_folder=$PWD/init "
                 "debezium_home=$PWD/debezium")
        script = f'source {SCRIPTS}/moldau-container; {paths}; main "$@"'
        return self.call(["bash", "-c", script, "test", *words], variables)

    def properties(self, variables, *words):
        done = self.start(variables, *words)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.output = done.stdout + done.stderr
        file = Path(done.stdout.splitlines()[-1])
        self.assertEqual(file.stat().st_mode & 0o777, 0o600)
        return dict(line.split("=", 1) for line in file.read_text().splitlines() if line)

    def assert_has(self, variables, wanted):
        found = self.properties(variables)
        self.assertEqual({name: found.get(name) for name in wanted}, wanted)

    def assert_refused(self, variables, text):
        done = self.start(variables)
        self.assertEqual((done.returncode, done.stdout), (2, ""), done.stderr)
        self.assertIn(text, done.stderr)
        self.assertNotIn("hunter2", done.stderr)


class Broker(Scripts):
    def test_underscores_become_dots_underscores_and_hyphens(self):
        self.assert_has({**NODE, "KAFKA_A_B__C___D": "1", "KAFKA_e.f-g": "2"}, {"a.b_c-d": "1", "e.f-g": "2"})

    def test_two_variables_for_one_property_must_agree(self):
        self.assert_refused({**NODE, "KAFKA_node.id": "2"}, "give node.id different values")

    def test_values_are_not_expanded_and_cannot_add_properties(self):
        self.assert_has({**NODE, "KAFKA_A": "$(id) `id` * & 'é\" %s", "KAFKA_B": "x\r\nsuper.users=User:eve\n",
                         "KAFKA_C": "one \\\n   two\\\\", "KAFKA_D": "", "KAFKA_E": "x\\\n\ny=1"},
                        {"a": "$(id) `id` * & 'é\" %s", "b": "x\\nsuper.users=User:eve", "super.users": None,
                         "c": "one two\\\\", "d": "", "e": "x\\ny=1", "y": None})
        self.assert_refused({**NODE, "KAFKA_A": "hunter2\\"}, "KAFKA_A ends with a backslash")

    def test_jvm_variables_and_service_links_are_not_properties(self):
        others = {"KAFKA_HEAP_OPTS": "-Xmx1g", "KAFKA_OPTS": "-Djava.security.egd=x", "KAFKA_JMX_PORT": "9101",
                  "KAFKA_LOG4J_LOGGERS": "a=b", "KAFKA_TOOLS_LOG4J_LOGLEVEL": "ERROR", "KAFKA_VERSION": "4",
                  "KAFKA_PORT": "tcp://svc:9092", "KAFKA_SERVICE_HOST": "svc", "KAFKA_UI_SERVICE_PORT_HTTP": "80",
                  "KAFKA_PORT_9092_TCP_ADDR": "svc", "KAFKA_MOLDAU_ADMIN_PORT": "tcp://svc:1",
                  "CONNECT_SERVICE_HOST": "svc"}
        self.assertEqual(self.properties(NODE), self.properties({**NODE, **others}))
        self.assertIn("KAFKA_JMX_PORT", self.output)

    def test_log4j_sets_the_log_level(self):
        self.assert_has({**NODE, "KAFKA_LOG4J_ROOT_LOGLEVEL": "INFO"}, {"moldau.log.level": "info"})

    def test_security_that_cannot_be_honoured_is_refused(self):
        for name, value in {"KAFKA_OPTS": "-Xmx1g\n-Djavax.net.ssl.trustStorePassword=hunter2", "KAFKA_ENABLE_FIPS": "true",
                            "EXTRA_ARGS": "-Djava.security.auth.login.config=hunter2", "KAFKA_CLIENT_PASSWORDS": "hunter2",
                            "JAVA_TOOL_OPTIONS": "-Djdk.tls.disabledAlgorithms=hunter2",
                            "KAFKA_SSL_KEYSTORE_FILENAME": "missing", "KAFKA_SSL_KEY_CREDENTIALS": "hunter2",
                            "STORAGE_FORMAT_ARGS": "--add-scram hunter2"}.items():
            self.assert_refused({**NODE, name: value}, name)
        self.assert_refused({**NODE, "KAFKA_AUTHORIZER_CLASS_NAME": "my.Own"}, "authorizer.class.name")

    def test_a_listeners_security_setting_must_spell_its_name(self):
        node = {**NODE, "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SSL_HOST:SSL"}
        self.assert_refused({**node, "KAFKA_LISTENER_NAME_SSL_HOST_SSL_CLIENT_AUTH": "required"}, "listener SSL_HOST")
        self.assert_has({**node, "KAFKA_LISTENER_NAME_SSL__HOST_SSL_CLIENT_AUTH": "required"},
                        {"listener.name.ssl_host.ssl.client.auth": "required"})

    def test_stores_and_passwords_come_from_the_secrets_folder(self):
        store = str(self.write("secrets/store.jks", ""))
        self.write("secrets/password", "hunter2\n")
        variables = {f"KAFKA_SSL_{name}_FILENAME": "store.jks" for name in ("KEYSTORE", "TRUSTSTORE")}
        variables |= {f"KAFKA_SSL_{name}_CREDENTIALS": "password" for name in ("KEYSTORE", "TRUSTSTORE", "KEY")}
        self.assert_has({**NODE, **variables}, {
            "ssl.keystore.location": store, "ssl.truststore.location": store, "ssl.keystore.filename": None,
            "ssl.keystore.password": "hunter2", "ssl.truststore.password": "hunter2", "ssl.key.password": "hunter2"})
        self.assertNotIn("hunter2", self.output)
        self.assert_has({**NODE, **variables, "KAFKA_SSL_KEYSTORE_LOCATION": "/own"}, {"ssl.keystore.location": "/own"})

    def test_listeners_default_to_the_advertised_ports(self):
        self.assert_has({**NODE, "KAFKA_PROCESS_ROLES": "broker", "KAFKA_NODE_ID": "2", "KAFKA_LISTENERS": "",
                         "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL",
                         "KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT://a:1,SSL://[::1]:2"},
                        {"listeners": "PLAINTEXT://0.0.0.0:1,SSL://0.0.0.0:2"})

    def test_variables_win_over_a_mounted_file_and_defaults_do_not(self):
        self.write("mounted", "process.roles=broker\nnode.id=2\nlisteners=PLAINTEXT://localhost:1\nnum.partitions=2\n"
                              f"log.dir={self.folder}/own\ncontroller.listener.names=C\ncontroller.quorum.voters=1@a:1")
        self.assert_has({"KAFKA_NUM_PARTITIONS": "3", "KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT://a:2", "CLUSTER_ID": "x"},
                        {"num.partitions": "3", "listeners": "PLAINTEXT://localhost:1", "log.dirs": None})
        self.assertEqual((self.folder / "own/meta.properties").read_text(), "version=1\ncluster.id=x\nnode.id=2\n")

    def test_a_folder_in_place_of_the_mounted_file_is_refused(self):
        (self.folder / "mounted").mkdir()
        self.assert_refused(NODE, "can't read the file")

    def test_a_single_node_is_the_default_but_not_for_zookeeper(self):
        self.assert_has({"KAFKA_NODE_ID": "7"}, {"controller.quorum.voters": "7@localhost:9093"})
        self.assert_refused({"KAFKA_BROKER_ID": "1", "KAFKA_ZOOKEEPER_CONNECT": "zookeeper:2181"}, "no ZooKeeper mode")

    def test_a_single_node_listens_on_its_advertised_port(self):
        self.assert_has({"KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT://localhost:29092"},
                        {"listeners": "PLAINTEXT://0.0.0.0:29092,CONTROLLER://localhost:9093"})

    def test_the_default_data_folder_is_the_one_with_data(self):
        self.assert_has(NODE, {"log.dirs": f"{self.folder}/data"})
        self.write("other-data/meta.properties", "")
        self.assert_has(NODE, {"log.dirs": f"{self.folder}/other-data"})
        self.write("data/meta.properties", "")
        self.assert_refused(NODE, "several folders hold data")

    def test_the_cluster_id_must_match_the_data(self):
        stored = "version=1\ncluster.id=first\nnode.id=1\ndirectory.id=f_l7G9noQ8mO7baPNoAF1w\n"
        file = self.write("data/meta.properties", stored)
        self.properties({**NODE, "CLUSTER_ID": "first"})
        self.assert_refused({**NODE, "CLUSTER_ID": "second"}, "belongs to the cluster first")
        self.assertEqual(file.read_text(), stored)

    def test_only_an_empty_node_is_formatted(self):
        node = {**NODE, "CLUSTER_ID": "x", "KAFKA_LOG_DIRS": f"{self.folder}/first, {self.folder}/second"}
        (self.folder / "second/orders-0").mkdir(parents=True)
        self.assert_refused(node, "second holds logs, but no meta.properties")
        self.write("second/meta.properties", "cluster.id=x\n")
        self.properties(node)
        self.assertEqual(list((self.folder / "first").iterdir()), [])

    def test_a_dynamic_quorum_is_formatted_only_by_its_single_controller(self):
        node = {**NODE, "KAFKA_CONTROLLER_QUORUM_VOTERS": "", "CLUSTER_ID": "x"}
        for others in ("localhost:9093,localhost:9094", "localhost:9094", "192.0.2.1:9093"):
            self.write("getent", "#!/bin/sh\necho $2\n").chmod(0o755)
            self.write("hostname", "#!/bin/sh\necho 192.0.2.2\n").chmod(0o755)
            self.assert_refused({**node, "KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS": others}, "Remove CLUSTER_ID")
        self.properties({**node, "KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS": "192.0.2.2:9093"})
        self.assertIn("cluster.id=x\n", (self.folder / "data/meta.properties").read_text())

    def test_one_variable_moves_a_single_node_to_another_port(self):
        self.assert_has({"KAFKA_LISTENERS": "PLAINTEXT://0.0.0.0:9093"}, {
            "listeners": "PLAINTEXT://0.0.0.0:9093,CONTROLLER://localhost:9094",
            "advertised.listeners": "PLAINTEXT://localhost:9093", "controller.quorum.voters": "1@localhost:9094"})

    def test_an_added_controller_listener_needs_a_password_beside_secure_listeners(self):
        login = "listener.name.controller.plain.sasl.jaas.config"
        for secure in ({"KAFKA_LISTENERS": "SSL://:9092", "KAFKA_INTER_BROKER_LISTENER_NAME": "SSL"},
                       {"KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "PLAINTEXT:SSL"}):
            node = {**secure, "KAFKA_SSL_KEYSTORE_LOCATION": "/keys"}
            first, second = self.properties(node), self.properties(node)
            self.assertRegex(first["listener.security.protocol.map"], ",CONTROLLER:SASL_PLAINTEXT$")
            self.assertRegex(first[login], 'password="[0-9a-f]{32}"')
            self.assertNotEqual(first[login], second[login])
        chosen = "PLAINTEXT:SSL,CONTROLLER:PLAINTEXT"
        self.assert_has({**node, "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": chosen},
                        {"listener.security.protocol.map": chosen, login: None})

    def test_overrides_win_over_variables_and_keep_their_backslashes(self):
        found = self.properties({"KAFKA_NUM_PARTITIONS": "2"}, "broker", "num.partitions=3", "a=b\\c=\nsuper.users=x")
        self.assertEqual((found["num.partitions"], found["a"]), ("3", "b\\\\c=\\nsuper.users=x"))

    def test_confluents_audit_log_is_ignored_but_its_authorizer_is_not(self):
        self.properties({**NODE, "KAFKA_CONFLUENT_SECURITY_EVENT_LOGGER_EXPORTER_KAFKA_TOPIC_REPLICAS": "1"})
        self.assert_refused({**NODE, "KAFKA_CONFLUENT_AUTHORIZER_ACCESS_RULE_PROVIDERS": "CONFLUENT"}, "RULE_PROVIDERS")


class DebeziumBroker(Scripts):
    def test_roles_listeners_and_the_id(self):
        self.assert_has({"NODE_ROLE": "combined", "NODE_ID": "4", "ADVERTISED_HOST_NAME": "outside", "PORT": "1000",
                         "ADVERTISED_PORT": "2000", "LOG_LEVEL": "WARN"}, {
            "process.roles": "broker,controller", "node.id": "4", "listeners": "PLAINTEXT://:1000,CONTROLLER://:9093",
            "advertised.listeners": "PLAINTEXT://outside:2000", "moldau.log.level": "warn",
            "controller.quorum.bootstrap.servers": "localhost:9093", "offsets.topic.replication.factor": "1"})
        self.assert_has({"NODE_ROLE": "broker", "BROKER_ID": "2", "KAFKA_HOST_NAME": "b",
                         "KAFKA_CONTROLLER_QUORUM_VOTERS": "1@a:9093"},
                        {"node.id": "2", "listeners": "PLAINTEXT://b:9092", "host.name": None})
        self.assert_refused({"NODE_ROLE": "both"}, "NODE_ROLE must be")

    def test_the_data_that_its_image_has_left_is_used(self):
        node = {"NODE_ID": "1", "KAFKA_CONTROLLER_QUORUM_VOTERS": "1@a:9093", "HOST_NAME": "a"}
        self.write("debezium/data/1/meta.properties", "")
        for more in ({}, {"KAFKA_LOG_DIRS": f"{self.folder}/ignored"}):
            self.assert_has({**node, **more}, {"log.dirs": f"{self.folder}/debezium/data/1"})
        self.write("debezium/config/server.properties", "")
        self.assert_refused(node, "server.properties isn't read")


class Bitnami(Scripts):
    SASL = {**BITNAMI, "KAFKA_CFG_LISTENERS": "SASL_PLAINTEXT://:9092,CONTROLLER://:9093,INTERNAL://:9094",
            "KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP":
                "SASL_PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT,INTERNAL:SASL_PLAINTEXT",
            "KAFKA_CFG_INTER_BROKER_LISTENER_NAME": "INTERNAL", "KAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL": "PLAIN",
            "KAFKA_CFG_SASL_MECHANISM_CONTROLLER_PROTOCOL": "PLAIN", "KAFKA_INTER_BROKER_PASSWORD": "b",
            "KAFKA_CONTROLLER_PASSWORD": "c", "KAFKA_CLIENT_USERS": "alice", "KAFKA_CLIENT_PASSWORDS": "hunter2"}
    TLS = {**BITNAMI, "KAFKA_CFG_LISTENERS": "PLAINTEXT://:9092,CONTROLLER://:9093,OUT://:9094",
           "KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,OUT:SSL"}

    def test_properties_aliases_and_defaults(self):
        self.assert_has({**BITNAMI, "KAFKA_CFG_LOG_RETENTION_MS": "5", "KAFKA_LOG_RETENTION_MS": "5",
                         "KAFKA_NUM_PARTITIONS": "2", "KAFKA_MAX_MESSAGE_BYTES": "9", "KAFKA_ENABLE_KRAFT": "yes",
                         "KAFKA_HEAP_OPTS": "-Xmx1g", "ALLOW_PLAINTEXT_LISTENER": "yes", "KAFKA_MOLDAU_CORES": "1"},
                        {"node.id": "1", "log.retention.ms": "5", "num.partitions": "2", "message.max.bytes": "9",
                         "offsets.topic.replication.factor": "1", "moldau.cores": "1", "enable.kraft": None,
                         "controller.quorum.bootstrap.servers": None})

    def test_variables_that_cannot_be_honoured_are_refused(self):
        for name, value in {"KAFKA_LOG_RETENTION_MS": "1", "KAFKA_SUPER_USERS": "hunter2", "KAFKA_NODE_ID": "2",
                            "KAFKA_ENABLE_KRAFT": "no",
                            "ALLOW_PLAINTEXT_LISTENER": "no",
                            "KAFKA_CLIENT_PASSWORDS": "hunter2", "KAFKA_CLIENT_PASSWORDS_FILE": "missing",
                            "KAFKA_TLS_PLAINTEXT_CLIENT_AUTH": "required", "KAFKA_SKIP_KRAFT_STORAGE_INIT": "true",
                            "KAFKA_INITIAL_CONTROLLERS": "1@a:9093:x", "KAFKA_MOUNTED_CONF_DIR": "/other"}.items():
            self.assert_refused({**BITNAMI, name: value}, name)

    def test_leftovers_for_the_other_image_are_ignored_with_a_warning_unless_they_guard_data_or_access(self):
        for base, prefix in ((BITNAMI, "KAFKA_"), (NODE, "KAFKA_CFG_")):
            expected = self.properties(base)
            self.assertEqual(self.properties({**base, f"{prefix}COMPRESSION_TYPE": "lz4"}), expected)
            self.assertIn(f"{prefix}COMPRESSION_TYPE has no effect", self.output)
            for name in ("AUTHORIZER_CLASS_NAME", "LOG_RETENTION_MS", "MIN_INSYNC_REPLICAS"):
                self.assert_refused({**base, prefix + name: "hunter2"}, prefix + name)

    def test_leftovers_that_no_listener_uses_or_that_repeat_a_default_are_ignored(self):
        harmless = {"SSL_CLIENT_AUTH": "required", "SASL_ENABLED_MECHANISMS": "PLAIN", "MIN_INSYNC_REPLICAS": "1",
                    "ZOOKEEPER_PASSWORD": "hunter2", "LISTENER_NAME_OUT_PLAIN_SASL_JAAS_CONFIG": "hunter2"}
        for base, prefix in ((BITNAMI, "KAFKA_"), (NODE, "KAFKA_CFG_")):
            expected = self.properties(base)
            self.assertEqual(self.properties(base | {prefix + name: value for name, value in harmless.items()}), expected)
            for name in harmless:
                self.assertIn(f"{prefix}{name} has no effect", self.output)
        secure = {**NODE, "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "PLAINTEXT:SASL_SSL,CONTROLLER:PLAINTEXT"}
        for name in ("SSL_CLIENT_AUTH", "SASL_ENABLED_MECHANISMS", "LISTENER_NAME_OUT_PLAIN_SASL_JAAS_CONFIG"):
            self.assert_refused({**secure, f"KAFKA_CFG_{name}": "hunter2"}, name)
        self.assert_refused({**NODE, "KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP": "PLAINTEXT:SSL"}, "PROTOCOL_MAP")

    def test_files_that_would_be_ignored_are_refused(self):
        self.write("init/acls.sh", "")
        self.assert_refused(BITNAMI, "can't be run")
        self.write("config/server.properties", "")
        self.assert_refused({}, "server.properties isn't read")

    def test_the_cluster_id_formats_and_guards_the_data(self):
        self.properties({**BITNAMI, "KAFKA_KRAFT_CLUSTER_ID": "first"})
        self.assert_refused({**BITNAMI, "KAFKA_CLUSTER_ID": "second"}, "cluster first, but KAFKA_CLUSTER_ID is second")
        self.assert_refused({**BITNAMI, "KAFKA_CLUSTER_ID": "first", "CLUSTER_ID": "second"}, "differ")

    def test_a_dynamic_quorum(self):
        node = {name: value for name, value in BITNAMI.items() if "VOTERS" not in name}
        self.assert_has(node, {"controller.quorum.bootstrap.servers": "localhost:9093"})
        node["KAFKA_CFG_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS"] = "a:9093,b:9093"
        self.properties({**node, "KAFKA_INITIAL_CONTROLLERS": "2@b:9093:x,1@a:9093:y"})
        self.assert_refused({**node, "KAFKA_INITIAL_CONTROLLERS": "1@a:9093:y"}, "must list the addresses")

    def test_a_volume_above_the_data_folder_gets_the_data(self):
        self.assert_has(BITNAMI, {"log.dirs": f"{self.folder}/data"})
        self.write("mountpoint", f'#!/bin/sh\n[ "$2" = {self.folder}/volume ]\n').chmod(0o755)
        self.assert_has(BITNAMI, {"log.dirs": f"{self.folder}/volume/data"})

    def test_each_listener_gets_only_its_own_users(self):
        plain = "org.apache.kafka.common.security.plain.PlainLoginModule required "
        self.assert_has({**self.SASL, "KAFKA_CONTROLLER_PASSWORD_FILE": self.write("password", "d\n"),
                         "KAFKA_CFG_LISTENER_NAME_SASL_PLAINTEXT_CONNECTIONS_MAX_REAUTH_MS": "9"}, {
            "listener.name.sasl_plaintext.plain.sasl.jaas.config": plain + 'user_alice="hunter2";',
            "listener.name.internal.plain.sasl.jaas.config":
                plain + 'username="user" password="b" user_alice="hunter2" user_user="b";',
            "listener.name.controller.plain.sasl.jaas.config":
                plain + 'username="controller_user" password="d" user_controller_user="d";',
            "listener.name.controller.sasl.enabled.mechanisms": "PLAIN",
            "listener.name.sasl_plaintext.connections.max.reauth.ms": "9",
            "moldau.initial.user": "alice", "moldau.initial.password": "hunter2"})
        self.assertNotIn("hunter2", self.output)
        self.assert_refused({**self.SASL, "KAFKA_INTER_BROKER_PASSWORD": ""}, "KAFKA_INTER_BROKER_PASSWORD")
        self.assert_refused({**self.SASL, "KAFKA_CLIENT_PASSWORDS": 'hunter2"'}, "quote")

    def test_several_scram_users_need_an_existing_cluster(self):
        node = {**self.SASL, "KAFKA_CLIENT_USERS": "alice,bob", "KAFKA_CLIENT_PASSWORDS": "hunter2,x",
                "KAFKA_CLUSTER_ID": "x"}
        self.assert_refused(node, "only one SCRAM user")
        self.assertEqual(list((self.folder / "data").iterdir()), [])
        self.properties({**node, "KAFKA_CFG_SASL_ENABLED_MECHANISMS": "PLAIN"})
        self.assert_has(node, {"moldau.initial.user": None})

    def test_a_mounted_jaas_file_replaces_the_generated_entries(self):
        file = self.write("config/kafka_jaas.conf", "")
        self.assert_has(self.SASL, {"moldau.jaas.file": str(file), "listener.name.internal.plain.sasl.jaas.config": None})

    def test_tls_requires_client_certificates_by_default(self):
        self.assert_refused(self.TLS, "kafka.keystore.jks")
        key, trust = (str(self.write(f"config/certs/kafka.{name}store.jks", "")) for name in ("key", "trust"))
        self.assert_has({**self.TLS, "KAFKA_CERTIFICATE_PASSWORD": "hunter2"}, {
            "ssl.client.auth": "required", "ssl.keystore.location": key, "ssl.truststore.location": trust,
            "ssl.keystore.password": "hunter2", "ssl.truststore.password": "hunter2", "ssl.key.password": "hunter2"})
        for name in ("keystore.key", "keystore.pem", "truststore.pem"):
            self.write(f"config/certs/kafka.{name}", f"{name}\ntext\n")
        self.assert_has({**self.TLS, "KAFKA_TLS_TYPE": "PEM", "KAFKA_TLS_OUT_CLIENT_AUTH": "none"}, {
            "ssl.keystore.key": "keystore.key\\ntext", "ssl.keystore.certificate.chain": "keystore.pem\\ntext",
            "ssl.truststore.certificates": "truststore.pem\\ntext", "listener.name.out.ssl.client.auth": "none"})


class AllowedUrls(Scripts):
    OPTION = "-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls="

    def test_a_brokers_urls_must_be_listed_exactly(self):
        name = "KAFKA_SASL_OAUTHBEARER_JWKS_ENDPOINT_URL"
        node = {**NODE, name: "file:/keys?a=b"}
        self.properties(node)
        for allowed in ("file:/other,file:/keys?a=b", '"file:/keys?a=b"', "*"):
            self.assert_has({**node, "KAFKA_OPTS": f"-Xmx1g {self.OPTION}{allowed}"},
                            {"moldau.oauth.allowed.urls": allowed.strip('"')})
        for allowed in ("", "file:/keys", "file:/keys?a=bc", "file:/*"):
            self.assert_refused({**node, "KAFKA_OPTS": self.OPTION + allowed}, name)
        self.assert_refused({**node, "KAFKA_OPTS": self.OPTION + "*", "JAVA_TOOL_OPTIONS": self.OPTION}, "twice")

    def test_a_workers_file_is_checked_too(self):
        self.write("mounted-worker",
                   "# a comment \\\n producer.sasl.oauthbearer.token.endpoint.url : file\\:/a\\\n  b\r\n")
        self.assertEqual(self.start({**WORKER, "KAFKA_OPTS": self.OPTION + "file:/ab"}).returncode, 0)
        self.assert_refused({**WORKER, "KAFKA_OPTS": self.OPTION + "file:/a"}, "producer.sasl.oauthbearer.token")


class Worker(Scripts):
    def test_confluents_variables(self):
        self.assertEqual(self.properties({
            **WORKER, "CONNECT_REST_PORT": "28083", "CONNECT_PRODUCER_LINGER_MS": "5", "CONNECT_CUB_KAFKA_TIMEOUT": "9",
            "CONNECT_LOG4J_ROOT_LOGLEVEL": "WARN", "CONNECT_PORT": "tcp://svc:8083", "KAFKA_HEAP_OPTS": "-Xmx1g"}),
            {"bootstrap.servers": "broker:9092", "listeners": "http://:28083", "producer.linger.ms": "5",
             "moldau.log.level": "warn"})

    def test_debeziums_variables_and_defaults(self):
        self.assert_has({**DEBEZIUM, "VALUE_CONVERTER": "my.Own", "REST_HOST_NAME": "localhost", "HOST_NAME": "worker",
                         "CONNECT_STATUS_STORAGE_REPLICATION_FACTOR": "3"},
                        {"bootstrap.servers": "broker:9092", "group.id": "1", "config.storage.topic": "configs",
                         "offset.storage.topic": "offsets", "value.converter": "my.Own", "listeners": "http://localhost:8083",
                         "rest.advertised.host.name": "worker", "config.storage.replication.factor": None,
                         "status.storage.replication.factor": "3"})

    def test_protocols_in_bootstrap_servers_are_dropped_unless_they_hide_missing_security(self):
        self.assert_has({**DEBEZIUM, "BOOTSTRAP_SERVERS": "PLAINTEXT://a:1,PLAINTEXT://[::1]:2",
                         "CONNECT_PRODUCER_BOOTSTRAP_SERVERS": "SSL://b:1", "CONNECT_PRODUCER_SECURITY_PROTOCOL": "SSL"},
                        {"bootstrap.servers": "a:1,[::1]:2", "producer.bootstrap.servers": "b:1"})
        self.assert_refused({"CONNECT_BOOTSTRAP_SERVERS": "SASL_SSL://a:1"}, "security.protocol doesn't")

    def test_a_converter_that_debezium_ignored_is_refused(self):
        self.assert_refused({**DEBEZIUM, "CONNECT_KEY_CONVERTER": "my.Own"}, "rename it to KEY_CONVERTER")

    def test_confluents_authentication_is_refused(self):
        self.assert_refused({**WORKER, "CONNECT_AUTHENTICATION_METHOD": "BASIC"}, "CONNECT_AUTHENTICATION_METHOD")

    def test_variables_for_both_roles_need_a_choice(self):
        self.assert_refused({**NODE, **WORKER}, "moldau-container worker")
        self.assertIn("node.id", self.properties({**NODE, **WORKER}, "broker"))
        self.assertEqual(self.properties({**NODE, **WORKER}, "worker"), {"bootstrap.servers": "broker:9092"})


class Tools(Scripts):
    def tool(self, line, text=""):
        name, *words = line.split()
        if not (self.folder / name).exists():
            (self.folder / name).symlink_to(SCRIPTS / "kafka-tool")
        return self.call([self.folder / name, *words], {}, text)

    def test_options_are_translated(self):
        for kafka, moldau in {
            "kafka-server-start.sh f --override a=1": "start f --override a=1",
            "connect-standalone.sh w c": "connect standalone w c",
        }.items():
            self.assertEqual(self.tool(kafka).stdout.split(), moldau.split())

    def test_a_daemon_returns_at_once_and_writes_to_a_file(self):
        (self.folder / "kafka-server-start").symlink_to(SCRIPTS / "kafka-tool")
        done = self.call([self.folder / "kafka-server-start", "-daemon", "f"], {"LOG_DIR": "logs"})
        self.assertEqual((done.returncode, done.stdout), (0, ""), done.stderr)
        wait_until("the daemon to run", lambda: (self.folder / "logs/kafka-server-start.out").read_text() == "start\nf\n")

    def test_initial_controllers_give_the_node_its_directory_id(self):
        self.write("server", f"process.roles=controller\nnode.id=2\nlog.dirs={self.folder}/data\nlisteners=C://b:1\n"
                             "controller.listener.names=C\ncontroller.quorum.bootstrap.servers=a:1,b:1\n")
        first, second = "1@a:1:ZGlyZWN0b3J5LW9uZS4uLg", "2@b:1:ZGlyZWN0b3J5LXR3by4uLg"
        for voters, cause in ((first, "include this node"), (f"{second},{second}", "twice"), ("2@b:1", "DIRECTORY_ID"),
                              (f"{second} --standalone", "exactly one")):
            self.assertIn(cause, self.tool(f"kafka-storage format -c server -t id -I {voters}").stderr)
        self.assertFalse((self.folder / "data").exists())
        self.assertEqual(self.tool(f"kafka-storage format -c server -t id -I {first},{second}").returncode, 0)
        self.assertIn("directory.id=ZGlyZWN0b3J5LXR3by4uLg\n", (self.folder / "data/meta.properties").read_text())

    def test_other_options_are_refused_by_name(self):
        for line, name in {"kafka-topics --list --zookeeper z": "--zookeeper", "cub zk-ready z 1": "zk-ready",
                           "kafka-topics.sh --create --topic a --topic b": "--topic twice",
                           "kafka-acls --list --bootstrap-controller=a:1": "--bootstrap-controller",
                           "kafka-configs --describe --entity-type client-metrics": "client-metrics",
                           "kafka-storage info": "info",
                           "kafka-storage format --release-version hunter2": "--release-version",
                           "kafka-console-consumer --topic t --formatter my.Own": "my.Own",
                           "kafka-console-producer --topic t --property no.such=hunter2": "no.such"}.items():
            done = self.tool(line)
            self.assertEqual((done.returncode, done.stdout), (2, ""), line)
            self.assertRegex(done.stderr, f"doesn't support .*{name}")
            self.assertNotIn("hunter2", done.stderr)

    def test_an_empty_name_selects_nothing(self):
        for line in ("kafka-topics --delete --topic=", "kafka-configs --alter --user= --add-config producer_byte_rate=1"):
            done = self.tool(line)
            self.assertEqual(done.returncode, 1, line)
            self.assertRegex(done.stderr, "Missing required argument|can't be empty")

    def test_storage_is_formatted_once_and_never_over_logs(self):
        self.write("server", f"process.roles=broker\nnode.id=2\nlog.dirs={self.folder}/data\n"
                             "controller.listener.names=C\ncontroller.quorum.voters=1@a:1\n")
        cluster = self.tool("kafka-storage random-uuid").stdout.strip()
        self.assertRegex(cluster, r"^\w[\w-]{21}$")
        for options, code in ((f"-t {cluster}", 0), (f"-t {cluster}", 1), (f"-t {cluster} -g", 0), ("-t other -g", 1)):
            self.assertEqual(self.tool(f"kafka-storage.sh format -c server {options}").returncode, code, options)
            self.assertIn(f"cluster.id={cluster}\n", (self.folder / "data/meta.properties").read_text())
        (self.folder / "data/meta.properties").unlink()
        self.write("data/orders-0/00000000000000000000.log", "x")
        self.assertIn("holds logs", self.tool(f"kafka-storage format -c server -t {cluster}").stderr)
