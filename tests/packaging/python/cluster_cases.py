"""pytest cases for moldau.Cluster. test_installed_wheel.py runs them where the wheel is installed."""

import json
import os
import signal
import socket
import subprocess
import sys
import tempfile
from pathlib import Path
from urllib.request import Request, urlopen

import moldau
import pytest
from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, ConfigResource

pytestmark = pytest.mark.moldau(timeout=120, topics=["events"])


def send(cluster, value):
    errors = []
    producer = Producer({"bootstrap.servers": cluster.bootstrap_servers, "enable.idempotence": True})
    producer.produce("events", value, on_delivery=lambda error, _: errors.append(error))
    producer.flush(120)
    assert errors == [None]


def receive(cluster, count):
    consumer = Consumer({"bootstrap.servers": cluster.bootstrap_servers, "group.id": "reader", "enable.auto.commit": False})
    consumer.assign([TopicPartition("events", 0, 0)])
    values = [message.value() for message in consumer.consume(count, 120)]
    consumer.close()
    return values


def call(url, method="GET", body=None):
    data = None if body is None else json.dumps(body).encode()
    with urlopen(Request(url, data, {"Content-Type": "application/json"}, method=method)) as response:
        return json.load(response)


def read_config(admin, kind, name):
    future, = admin.describe_configs([ConfigResource(kind, name)]).values()
    return {key: entry.value for key, entry in future.result().items()}


def test_properties_and_topics_arrive_unchanged(monkeypatch):
    monkeypatch.setenv("MOLDAU_COMMAND_CONFIG", "missing.properties")
    rack = "a\\b = #ü🙂\nc"
    properties = {"broker.rack": rack, "auto.create.topics.enable": False, "num.partitions": 2}
    with moldau.Cluster(properties=properties, topics={"five": 5}) as cluster:
        cluster.create_topic("-two", config={"cleanup.policy": "compact,delete", "retention.ms": -1})
        admin = AdminClient({"bootstrap.servers": cluster.bootstrap_servers})
        broker, topic = read_config(admin, "broker", "1"), read_config(admin, "topic", "-two")
        assert (broker["broker.rack"], broker["auto.create.topics.enable"]) == (rack, "false")
        assert (topic["cleanup.policy"], topic["retention.ms"]) == ("compact,delete", "-1")
        assert {name: len(one.partitions) for name, one in admin.list_topics().topics.items()} == {"five": 5, "-two": 2}
        with pytest.raises(moldau.ClusterError, match="(?s)can't create the topic five.*exists"):
            cluster.create_topic("five")
        with pytest.raises(moldau.ClusterError, match="no partition 5"):
            cluster.leader("five", 5)


@pytest.mark.parametrize("options, error, message", [
    ({"nodes": 0}, ValueError, "at least 1"),
    ({"topics": "events"}, TypeError, "list or a mapping"),
    ({"properties": {"log.dirs": "data"}}, ValueError, "log.dirs can't be set"),
    ({"properties": {"broker.rack": None}}, TypeError, "broker.rack must be"),
    ({"properties": {"broker.rack": Path("\udcff")}}, ValueError, "'broker.rack' isn't valid UTF-8"),
    ({"connect_properties": {"group.id": "a"}}, ValueError, "connect=True"),
    ({"properties": {"num.partitions": "many"}}, moldau.ClusterError, r"(?s)status 2.*node 1 \| .*num.partitions"),
    ({"properties": {"num.partitons": 2}}, moldau.ClusterError, "Did you mean num.partitions"),
    ({"connect": True, "connect_properties": {"grop.id": "a"}}, moldau.ClusterError, "grop.id is ignored"),
    ({"connect": True, "connect_properties": {"session.timeout.ms": "x"}}, moldau.ClusterError,
     r"(?s)connect exited.*connect \| .*session.timeout.ms"),
])
def test_bad_options_are_refused(options, error, message):
    with pytest.raises(error, match=message):
        moldau.Cluster(**options).start()
    with pytest.raises(ChildProcessError):
        os.waitpid(-1, os.WNOHANG)


@pytest.mark.parametrize("name, message", [(b"caf\xe9", r"caf\\xe9.*TMPDIR.*valid UTF-8"), (b"a,b", "TMPDIR.*comma")])
def test_an_unusable_tmpdir_is_named(name, message, tmp_path, monkeypatch):
    folder = tmp_path / os.fsdecode(name)
    folder.mkdir()
    monkeypatch.setattr(tempfile, "tempdir", str(folder))
    with pytest.raises(moldau.ClusterError, match=message):
        moldau.Cluster().start()
    assert list(folder.iterdir()) == []


def test_a_utf8_tmpdir_works_in_an_ascii_locale(tmp_path):
    folder = tmp_path / os.fsdecode("café".encode())
    folder.mkdir()
    script = """if True:
        import glob, moldau, os, sys
        assert sys.getfilesystemencoding() == "ascii"
        with moldau.Cluster(topics=["events"]):
            assert glob.glob(os.environ["TMPDIR"] + "/moldau-*/node-1/meta.properties")
    """
    subprocess.run([sys.executable, "-c", script], check=True, timeout=120, env={
        **os.environ, "TMPDIR": str(folder), "LC_ALL": "C", "PYTHONUTF8": "0", "PYTHONCOERCECLOCALE": "0"})
    assert list(folder.iterdir()) == []


def test_killed_node_keeps_its_port_and_data(moldau_cluster):
    node, = moldau_cluster.nodes
    send(moldau_cluster, b"first")
    moldau_cluster.kill(1)
    assert node.pid is None
    with socket.socket() as other, pytest.raises(OSError, match="in use"):
        other.bind(("127.0.0.1", node.port))
    with pytest.raises(moldau.ClusterError, match="down already"):
        moldau_cluster.kill(node)
    with pytest.raises(ValueError, match="ids are 1 to 1"):
        moldau_cluster.kill(0)
    moldau_cluster.restart(node)
    send(moldau_cluster, b"second")
    pid = node.pid
    moldau_cluster.restart(node)
    assert node.pid not in (None, pid)
    assert receive(moldau_cluster, 2) == [b"first", b"second"]


@pytest.mark.moldau(nodes=3, schema_registry=True)
def test_three_nodes_survive_the_loss_of_one_and_of_all(moldau_cluster):
    cluster = moldau_cluster
    schema = {"schema": '"string"'}
    assert call(f"{cluster.schema_registry_url}/subjects/events-value/versions", "POST", schema)["id"] == 1
    send(cluster, b"first")
    leader = cluster.leader("events")
    cluster.kill(leader)
    assert cluster.leader("events") is not leader
    send(cluster, b"second")
    cluster.restart(leader)
    admin = AdminClient({"bootstrap.servers": leader.address})
    assert sorted(admin.list_topics().topics["events"].partitions[0].isrs) == [1, 2, 3]
    for node in cluster.nodes:
        cluster.kill(node)
    with pytest.raises(moldau.ClusterError, match="majority"):
        cluster.create_topic("more")
    for node in cluster.nodes:
        cluster.restart(node)
    assert receive(cluster, 2) == [b"first", b"second"]
    for node in cluster.nodes:
        assert call(f"{node.schema_registry_url}/subjects") == ["events-value"]


@pytest.mark.moldau(connect=True,
                    connect_properties={"value.converter": "org.apache.kafka.connect.storage.StringConverter"})
def test_connect_runs_a_stock_connector(moldau_cluster, tmp_path):
    (tmp_path / "input").write_text("a line\n")
    config = {"connector.class": "FileStreamSource", "file": str(tmp_path / "input"), "topic": "events"}
    call(f"{moldau_cluster.connect_url}/connectors/lines/config", "PUT", config)
    assert receive(moldau_cluster, 1) == [b"a line"]
    with pytest.raises(moldau.ClusterError, match="schema_registry=True"):
        moldau_cluster.schema_registry_url


def test_unexpected_exit_is_reported_at_the_end():
    with pytest.raises(moldau.ClusterError, match="node 1 was killed by signal 9"), moldau.Cluster() as cluster:
        os.kill(cluster.nodes[0].pid, signal.SIGKILL)
        os.waitid(os.P_PID, cluster.nodes[0].pid, os.WEXITED | os.WNOWAIT)
    assert "PLAINTEXT on" in cluster.nodes[0].log()


def test_timeout_names_its_reason():
    with pytest.raises(moldau.ClusterError, match=r"timed out after 0.2 s: node 1: GET /readyz"):
        # No election begins for days.
        moldau.Cluster(nodes=3, timeout=0.2, properties={"controller.quorum.election.timeout.ms": 2**31 - 1}).start()
