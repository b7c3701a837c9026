"""Renders the Helm chart without a cluster."""

import json
import subprocess
import unittest

from tests.platforms.kubernetes.tools import CHART, TOOLS, install_tools


def setUpModule():
    install_tools()


def render(values):
    return subprocess.run([TOOLS / "helm", "template", "kafka", CHART, "--values=-"], text=True, capture_output=True,
                          input=json.dumps({"image": {"repository": "moldau", "tag": "test"}, **values}), timeout=120)


class Values(unittest.TestCase):
    def test_unknown_and_unsafe_values_are_refused(self):
        outside = {"type": "NodePort", "host": "kafka.example"}
        for values, text in (
            ({"replicas": 5}, "replicas"),
            ({"tls": {"enable": False}}, "enable"),
            ({"image": {"repository": "moldau"}}, "tag"),
            ({"controllers": 2}, "controllers"),
            ({"brokers": 2}, "less than controllers"),
            ({"enabled": False}, "condition: moldau.enabled"),
            ({"fullnameOverride": "Kafka"}, "The name Kafka must"),
            ({"nameOverride": "a" * 35}, "at most 40"),
            ({"resources": {"memory": "512m"}}, "at least 128Mi. The suffix m means thousandths"),
            ({"resources": {"memory": "128M"}}, 'resources.memory is "128M", but must be at least 128Mi'),
            ({"resources": {"memory": "2GB"}}, "a quantity such as 512Mi"),
            ({"resources": {"memory": "-1Gi"}}, "a quantity such as 512Mi"),
            ({"storage": {"size": 10}}, "storage.size is 10, but must be at least"),
            ({"resources": {"cpu": ""}}, "a quantity such as 250m"),
            ({"resources": {"cpuLimit": 0}}, "resources.cpuLimit is 0, but must be at least 1m"),
            ({"resources": {"cpuLimit": "0"}}, "at least 1m"),
            ({"resources": {"cpu": 2, "cpuLimit": "1500m"}}, "resources.cpu (2) can't be more than"),
            ({"connect": {"resources": {"cpuLimit": 0.05}}}, "connect.resources.cpu (100m) can't be more than"),
            ({"console": {"resources": {"memory": "0.1Gi"}}}, "console.resources.memory"),
            ({"terminationGracePeriodSeconds": 1}, "terminationGracePeriodSeconds"),
            ({"runAsUser": 0}, "runAsUser"),
            ({"config": {"log.dirs": "/tmp"}}, "log.dirs can't be set"),
            ({"config": {"listener.name.internal.ssl.client.auth": "none"}}, "ssl.client.auth"),
            ({"config": {"num.partitions": "1\nsuper.users=User:eve"}}, "num.partitions"),
            ({"config": {"log.retention.bytes": 2**63 - 1}}, "log.retention.bytes"),
            ({"config": {"min.insync.replicas": 4}}, "more than the number of brokers"),
            *(({"config": {"min.insync.replicas": value}}, "a whole number") for value in (0, "0", "", False, -1, 1.5)),
            ({"config": {"default.replication.factor": 0}}, "a whole number"),
            ({"connect": {"config": {"offset.storage.replication.factor": 4}}}, "more than the number of brokers"),
            ({"connect": {"config": {"producer.security.protocol": "PLAINTEXT"}}}, "security.protocol"),
            ({"auth": {"users": [{"name": "moldau-node", "secret": "s"}]}}, "users"),
            ({"auth": {"users": [{"name": "a", "secret": "s"}, {"name": "a", "secret": "t"}]}}, "twice"),
            ({"auth": {"enabled": False, "users": [{"name": "a", "secret": "s"}]}}, "need auth.enabled"),
            ({"tls": {"enabled": False, "secret": "s"}}, "need tls.enabled"),
            ({"external": outside, "auth": {"enabled": False}}, "allowInsecure"),
            ({"external": outside}, "no outside names"),
            ({"dedicatedControllers": {"enabled": True}, "brokers": 2}, "less than 3 beside 3 dedicated"),
            ({"dedicatedControllers": {"resources": {"memory": "1Mi"}}}, "dedicatedControllers.resources.memory"),
            ({"config": {"moldau.schema.registry.compatibility": "FULL"}}, "needs schemaRegistry.enabled"),
            ({"config": {"moldau.schema.registry.acls.enable": False}}, "the chart manages it"),
            ({"http": {"enabled": True}, "config": {"moldau.rest.anonymous": True}}, "the chart manages it"),
            ({"console": {"login": True}, "auth": {"enabled": False}}, "need auth.enabled"),
            ({"console": {"oidc": {"clientId": "console"}}}, "auth.oauth for the same provider"),
            ({"auth": {"oauth": {"jwksUrl": "https://login.example/keys"}}}, "needs jwksUrl, issuer and audience"),
            ({"nodeTls": {"secret": "s"}, "tls": {"secret": "s"}}, "a Secret of its own"),
            ({"serve": {"enabled": True}, "tls": {"enabled": False}}, "serve.enabled needs tls.enabled"),
            ({"serve": {"origins": ["*"]}}, "origins"),
            ({"mirror": {"enabled": True}}, "needs source.bootstrap.servers"),
            ({"external": {**outside, "type": "LoadBalancer", "tlsSecret": "s"}}, "with {id}"),
            ({"external": {**outside, "sourceRanges": ["192.0.2.0/24"], "tlsSecret": "s"}}, "sourceRanges"),
        ):
            with self.subTest(values):
                done = render(values)
                self.assertEqual(done.returncode, 1)
                self.assertIn(text, done.stderr)

    def test_ordinary_quantities_zeros_and_names_arrive_unchanged(self):
        for values, text in (
            *(({"resources": {"memory": size}}, f"memory: {json.dumps(size)}\n")
              for size in ("2G", "0.5Gi", ".125Gi", "135M", "131072Ki", "1e9", "1Ti", 2**31)),
            ({"storage": {"size": "512Mi"}}, 'storage: "512Mi"'),
            ({"resources": {"cpu": "700m", "cpuLimit": 0.7}}, 'cpu: "0.7"'),
            ({"resources": {"cpu": 0.7, "cpuLimit": "700m"}}, 'cpu: "700m"'),
            *(({"serve": {"enabled": True, "origins": ["https://app.example"]}}, text)
              for text in ("--allow-origin=https://app.example\n", "sasl.username=moldau-console\n",
                           "deployments/kafka-serve")),
            ({"fsGroup": 0}, "fsGroup: 0\n"),
            ({"config": {"moldau.rest.listener": "http://:8082"}}, "moldau.rest.listener=http://:8082\n"),
            ({"schemaRegistry": {"enabled": True}, "config": {"moldau.schema.registry.compatibility": "FULL"}},
             "moldau.schema.registry.compatibility=FULL\n"),
            # Kubernetes reads $$ as $.
            ({"config": {"moldau.topic.rules.name.pattern": "$(NAME)$"}}, "pattern=$$(NAME)$$\n"),
            ({"drain": {"throttle": 0}}, 'THROTTLE, value: "0"'),
            ({"drain": {"throttle": 10**8}}, 'THROTTLE, value: "100000000"'),
            ({"config": {"connections.max.reauth.ms": 0}}, "connections.max.reauth.ms=0\n"),
            ({"connect": {"workers": 1, "config": {"offset.storage.replication.factor": -1}}},
             "offset.storage.replication.factor=-1\n"),
            ({"nameOverride": "events"}, "serviceName: kafka-events-pods\n"),
            ({"nameOverride": "events", "fullnameOverride": "bus"}, "serviceName: bus-pods\n"),
        ):
            with self.subTest(values):
                done = render(values)
                self.assertEqual(done.returncode, 0, done.stderr)
                self.assertTrue(text in done.stdout, text)

    def test_rendering_is_repeatable_with_a_cluster_id_and_otherwise_says_why_not(self):
        values = {"clusterId": "4L6g3nShT-eMCtK--X86sw", "connect": {"workers": 1}, "console": {"enabled": True}}
        first = render(values).stdout
        self.assertTrue("kind: StatefulSet" in first and "is random" not in first)
        self.assertEqual(render(values).stdout, first)
        self.assertTrue("is random, so the next rendering can't be applied. Set clusterId." in render({}).stdout)
