"""A small request or batch takes no more than the memory budget, however much it asks for."""

import os
import resource
import struct
import subprocess
from dataclasses import dataclass
from pathlib import Path

import wire
from testbed.acls import ALLOW, AUTHORIZER, add_read_acl
from testbed.cases import FaultTest
from testbed.raw_client import Codec, RawClient, apis, has

MIB = 1 << 20
BUDGET_MB = 64
REQUEST_BYTES = 100_000
PARTITIONS = 20
NAME = "jobs"
LONG_NAME = "n" * 20_000
# Values with which a request reaches the prepared state.
VALUES = {"resource_type": 2, "acks": 1, "max_bytes": 1 << 30, "partition_max_bytes": MIB, "replica_id": -1,
          "include_synonyms": True, "include_documentation": True, "member_id": "", "session_timeout_ms": 6000,
          "resource_type_filter": 1, "pattern_type_filter": 1, "operation": 3, "permission_type": ALLOW,
          "timeout_ms": 1000, "num_partitions": 1, "replication_factor": 1}


@dataclass
class Repeated:
    item: object


class RepeatingCodec(Codec):
    def encode_field(self, field, value):
        if not isinstance(value, Repeated):
            return super().encode_field(field, value)
        item = self.encode_item(field, value.item)
        count = REQUEST_BYTES // len(item)
        return self.length(count) + item * count


def find_lists(of, version):
    """The path to each list of a message."""
    for field in of.fields:
        if has(field.versions, version):
            if field.array:
                yield (field.name,)
            if field.struct:
                yield from ((field.name, *rest) for rest in find_lists(field.struct, version))


def find_outer_strings(of, version, path):
    """The strings around the list at `path`. Each of its entries may get a copy of them."""
    for field in of.fields if path else ():
        if field.name == path[0]:
            yield from find_outer_strings(field.struct, version, path[1:])
        elif has(field.versions, version) and field.type == "string" and not field.array:
            yield field.name


def fill(of, version, path, long_field, topic_id):
    """Repeats the list at `path`."""
    out = {}
    for field in of.fields:
        is_on_path = path[:1] == (field.name,)
        if not has(field.versions, version):
            continue
        if path and field.name == long_field:
            item = LONG_NAME
        elif has(field.nullable, version) and not is_on_path and field.name != "name":
            item = out[field.name] = None
        elif field.struct:
            item = fill(field.struct, version, path[1:] if is_on_path else (), long_field, topic_id)
        else:
            item = VALUES.get(field.name, {"string": NAME, "uuid": topic_id}.get(field.type, 0 if field.array else None))
        if item is not None:
            out[field.name] = Repeated(item) if path == (field.name,) else [item] if field.array else item
    return out


def zeros_batch(size, window_log=21):
    data = bytearray(wire.zstd_of_zeros(wire.record_head(size), size + 1))
    data[5] = window_log - 10 << 3
    return wire.batch(bytes(data), 1, wire.ZSTD)


class SmallRequests(FaultTest):
    def setUp(self):
        super().setUp()
        self.broker = self.broker_on(self.folder, {
            **AUTHORIZER, "moldau.memory.bytes": BUDGET_MB * MIB, "moldau.cores": 2,
            "offsets.topic.num.partitions": 1}).start()
        self.cap_memory()

    def cap_memory(self):
        """A fault then ends the node, and not the machine."""
        resource.prlimit(self.broker.pid, resource.RLIMIT_CORE, (0, 0))
        resource.prlimit(self.broker.pid, resource.RLIMIT_DATA, (600 * MIB, 600 * MIB))

    def within_budget(self, action):
        # This resets the peak.
        Path(f"/proc/{self.broker.pid}/clear_refs").write_text("5")
        before_mb = self.broker.memory_mb("VmHWM")
        outcome = action()
        with RawClient(self.broker.port) as raw:
            raw.call("ApiVersions", 0, {})
        self.assertLess(self.broker.memory_mb("VmHWM") - before_mb, BUDGET_MB)
        return outcome

    def prepare_state(self):
        """Returns the topic's id."""
        self.tool(self.broker, "topic", "create", NAME, "-p", PARTITIONS)
        add_read_acl(self.broker, ALLOW, f"User:{LONG_NAME}", NAME)
        with wire.Client(self.broker.port) as client:
            self.assertEqual(client.produce(NAME, 0, wire.batch(wire.record(bytes(50_000))))[0], wire.NONE)
        offsets = [{"partition_index": one, "committed_metadata": "m" * 4000} for one in range(PARTITIONS)]
        commit = {"group_id": NAME, "topics": [{"name": NAME, "partitions": offsets}]}
        with RawClient(self.broker.port) as raw:
            raw.call("FindCoordinator", 0, {"key": NAME})
            self.until("the offsets are committed",
                       lambda: raw.call("OffsetCommit", 8, commit)["topics"][0]["partitions"][0]["error_code"] == 0)
            raw.call("OffsetCommit", 8, {**commit, "group_id": LONG_NAME})
            return raw.call("Metadata", 12, {"topics": [{"name": NAME}]})["topics"][0]["topic_id"]

    def send_repeated(self, api, version, values):
        """Waits for the start of the response, or for the end of the connection."""
        codec = RepeatingCodec(api.request, version)
        with wire.Client(self.broker.port) as client:
            client.send(wire.request(api.key, version, b"\0" * codec.flexible + codec.encode(values)))
            client.socket.recv(4)

    def test_every_list_of_every_api_may_repeat_its_entries(self):
        topic_id = self.prepare_state()
        with RawClient(self.broker.port) as raw:
            served = {one["api_key"]: one["max_version"] for one in raw.call("ApiVersions", 0, {})["api_keys"]}
        # Deletions come last, and that of the topic at the very end.
        ordered = sorted(apis().values(), key=lambda api: (api.name == "DeleteTopics", "Delete" in api.name,
                                                           api.name != "OffsetFetch"))
        cases = [(api, version, path, long_field) for api in ordered if api.key in served
                 for version in sorted({api.request.versions.low, served[api.key]})
                 for path in find_lists(api.request.root, version)
                 for long_field in (None, *find_outer_strings(api.request.root, version, path))]
        self.assertGreater(len(cases), 300)
        for api, version, path, long_field in cases:
            values = fill(api.request.root, version, path, long_field, topic_id)
            with self.subTest(api=api.name, version=version, list=path, long_field=long_field):
                self.within_budget(lambda case=(api, version, values): self.send_repeated(*case))
            if not self.broker.alive():
                self.broker.start()
                self.cap_memory()

    def test_a_request_of_a_million_names_is_refused(self):
        def delete_groups():
            with wire.Client(self.broker.port) as client:
                client.send(wire.request(apis()["DeleteGroups"].key, 0, struct.pack(">i", 10**6) + bytes(2 * 10**6)))
                return client.is_closed()

        self.assertTrue(self.within_budget(delete_groups))
        self.until("the log says why", lambda: "more entries than moldau.memory.bytes allows" in self.broker.said())

    def test_decompression_stays_within_the_budget(self):
        settings = {"recompressed": "compression.type=gzip", "compacted": "cleanup.policy=compact",
                    "validated": "moldau.value.schema.validation=true"}
        with wire.Client(self.broker.port) as client:
            for topic, setting in settings.items():
                self.tool(self.broker, "topic", "create", topic, "-c", setting)
                batch = zeros_batch(90 * MIB, window_log=27 if topic == "compacted" else 21)
                with self.subTest(topic):
                    code, _ = self.within_budget(lambda case=(topic, 0, batch): client.produce(*case))
                    self.assertEqual(code, wire.MESSAGE_TOO_LARGE)
            # It exceeds one core's share, and has the window of zstd's highest level.
            for topic in ("recompressed", "compacted"):
                self.assertEqual(client.produce(topic, 0, zeros_batch(10 * MIB, window_log=27))[0], wire.NONE)

    def test_the_batches_of_one_request_grow_within_the_budget(self):
        self.tool(self.broker, "topic", "create", NAME, "-c", "compression.type=uncompressed")
        request = {"acks": 1, "timeout_ms": 30_000,
                   "topic_data": [{"name": NAME, "partition_data": [{"records": zeros_batch(1_000_000)}] * 150}]}
        with RawClient(self.broker.port) as raw:
            results = self.within_budget(lambda: raw.call("Produce", 9, request))["responses"][0]["partition_responses"]
        self.assertEqual([results[0]["error_code"], results[-1]["error_code"]], [wire.NONE, wire.MESSAGE_TOO_LARGE])

    def test_a_reader_with_a_memory_limit_reports_a_batch_that_exceeds_it(self):
        self.tool(self.broker, "topic", "create", NAME)
        with wire.Client(self.broker.port) as client:
            for size in (MIB, 900 * MIB):
                self.assertEqual(client.produce(NAME, 0, zeros_batch(size))[0], wire.NONE)
        done = subprocess.run(["prlimit", f"--data={400 * MIB}", "--core=0", os.environ["MOLDAU_BIN"], "-b",
                               self.broker.bootstrap, "consume", NAME, "-e"], capture_output=True, timeout=60, check=False)
        self.assertIn(b"raise this program's memory limit", done.stderr)
        self.assertEqual(done.returncode, 1)
        self.assertGreaterEqual(len(done.stdout), MIB)

    def test_a_reader_follows_a_memory_limit_that_is_lowered_while_it_runs(self):
        self.tool(self.broker, "topic", "create", NAME)
        reader = self.enterContext(subprocess.Popen(
            [os.environ["MOLDAU_BIN"], "-b", self.broker.bootstrap, "consume", NAME, "-o", "0", "-f", "%o\\n"],
            stdout=subprocess.PIPE, stderr=subprocess.PIPE))
        self.addCleanup(reader.kill)
        self.tool(self.broker, "produce", NAME, stdin="first\n")
        self.assertEqual(reader.stdout.readline(), b"0\n")
        used = int(Path(f"/proc/{reader.pid}/statm").read_text().split()[5]) * resource.getpagesize()
        resource.prlimit(reader.pid, resource.RLIMIT_CORE, (0, 0))
        resource.prlimit(reader.pid, resource.RLIMIT_DATA, (used + 256 * MIB, used + 256 * MIB))
        with wire.Client(self.broker.port) as client:
            self.assertEqual(client.produce(NAME, 0, zeros_batch(300 * MIB))[0], wire.NONE)
        self.assertIn(b"raise this program's memory limit", reader.communicate(timeout=60)[1])
        self.assertEqual(reader.returncode, 1)
