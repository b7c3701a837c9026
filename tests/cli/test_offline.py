import json
from pathlib import Path

from testbed.cases import WithBroker, WithFolder
from testbed.tool import run

# A log directory that Apache Kafka has left: in plain-0 producer 0 is idempotent, and producer 1 transactional.
KAFKA = Path(__file__).resolve().parents[2] / "src/server/storage" / "tests" / "data" / "kafka_clean"


class Dumping:
    def dump(self, *words):
        done = run("--output", "json", "log", "dump", *words)
        self.assertEqual(done.code, 0, done.err)
        return [json.loads(line) for line in done.lines]


class Offline(Dumping, WithBroker):
    # Snapshots of the metadata as soon as there is something in them.
    properties = {"metadata.log.max.record.bytes.between.snapshots": "200"}

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        for words, stdin in ((("topic", "create", "kept", "-p", "1"), ""),
                             (("produce", "kept", "-K", ":", "-H", "h=1"), "a:1\nb:2\n"),
                             (("consume", "kept", "-g", "readers", "-o", "beginning", "-e"), ""),
                             (("topic", "create", "indexed", "-p", "1", "-c", "index.interval.bytes=0"), ""),
                             *[(("produce", "indexed"), f"{n}\n") for n in range(4)]):
            done = run(*words, stdin=stdin, bootstrap=cls.broker.bootstrap)
            assert done.code == 0, done.err
        cls.broker.stop()
        cls.segment = cls.broker.data / "kept-0" / "00000000000000000000.log"

    def test_dumps_batches_and_records(self):
        records = [r for batch in self.dump(self.segment, "-r") for r in batch["contents"]]
        self.assertEqual([(r["offset"], r["key"], r["value"], r["headers"]) for r in records],
                         [(0, "a", "1", [["h", "1"]]), (1, "b", "2", [["h", "1"]])])
        self.assertIn("offsets 0..", run("log", "dump", self.segment).out)

    def test_dumps_the_metadata_log(self):
        log, = (self.broker.data / "__cluster_metadata-0").glob("*.log")
        values = [r["value"] for batch in self.dump(log, "-r") for r in batch["contents"] if isinstance(r["value"], dict)]
        topic, = [v for v in values if v["type"] == "topic_record" and v["name"] == "kept"]
        self.assertEqual([v["partition_id"] for v in values
                          if v["type"] == "partition_record" and v["topic_id"] == topic["topic_id"]], [0])

    def test_dumps_committed_offsets(self):
        found = []
        for folder in self.broker.data.glob("__consumer_offsets-*"):
            for batch in self.dump(folder, "-r"):
                found += [r for r in batch["contents"] if r["key"]["type"] == "offset_commit_key"]
        self.assertTrue(any(r["key"]["group"] == "readers" and r["key"]["topic"] == "kept" and r["value"]["offset"] == 2
                            for r in found), found)

    def test_decoder_can_be_chosen(self):
        """A copy's folder doesn't say whose records they are."""
        source, = [path for path in self.broker.data.glob("__consumer_offsets-*/*.log") if path.stat().st_size]
        copy = self.folder / "copy-0" / source.name
        copy.parent.mkdir()
        copy.write_bytes(source.read_bytes())

        def types(*words):
            keys = [r["key"] for batch in self.dump(copy, "-r", *words) for r in batch["contents"]]
            return {key["type"] if isinstance(key, dict) else type(key).__name__ for key in keys}

        self.assertEqual(types(), {"str"})
        self.assertEqual(types("--decoder", "text"), {"str"})
        self.assertIn("offset_commit_key", types("--decoder", "offsets"))

    def test_dumps_indexes_that_point_into_the_log(self):
        folder = self.broker.data / "indexed-0"
        batches = self.dump(folder)
        entries = self.dump(folder / f"{0:020}.index")
        self.assertEqual([e["offset"] for e in entries], [1, 2, 3])
        self.assertEqual([(e["offset"], e["position"]) for e in entries],
                         [(b["last_offset"], b["position"]) for b in batches[1:]])
        times = self.dump(folder / f"{0:020}.timeindex")
        self.assertTrue(times)
        self.assertLessEqual({(t["timestamp"], t["offset"]) for t in times},
                             {(b["max_timestamp"], b["last_offset"]) for b in batches})

    def test_dumps_snapshots_of_the_metadata(self):
        """With the rest of their folder."""
        folder = self.broker.data / "__cluster_metadata-0"
        newest = max(folder.glob("*.checkpoint"))
        values = [r["value"] for batch in self.dump(folder, "-r") if batch["file"] == str(newest) for r in batch["contents"]]
        self.assertIn("kept", [v.get("name") for v in values if isinstance(v, dict) and v["type"] == "topic_record"])

    def test_dumps_control_records_of_the_metadata(self):
        """Of a snapshot in a folder of another name too."""
        newest = max((self.broker.data / "__cluster_metadata-0").glob("*.checkpoint"))
        copy = self.folder / "snapshots"
        copy.mkdir()
        (copy / newest.name).write_bytes(newest.read_bytes())
        values = {r["key"]["control"]: r["value"] for batch in self.dump(copy, "-r") if batch.get("control")
                  for r in batch["contents"]}
        self.assertEqual(list(values), ["snapshot_header", "kraft_version", "kraft_voters", "snapshot_footer"])
        self.assertEqual(values["kraft_version"], {"type": "kraft_version_record", "version": 0, "kraft_version": 1})
        voter, = values["kraft_voters"]["voters"]
        self.assertEqual((voter["voter_id"], voter["endpoints"][0]["port"]), (1, self.broker.controller_port))

    def test_a_dump_of_nothing_says_so(self):
        for path, why in ((self.broker.data, "no segments in it"), (self.folder / "gone", "there is no such file")):
            done = run("log", "dump", path)
            self.assertEqual((done.code, done.out), (1, ""))
            self.assertIn(why, done.err)

    def test_verifies_a_sound_directory(self):
        done = run("--output", "json", "log", "verify", self.broker.data)
        self.assertEqual((done.code, done.json["findings"]), (0, []), done.err)
        self.assertGreaterEqual(done.json["records"], 2)

    def test_finds_a_changed_byte(self):
        content = bytearray(self.segment.read_bytes())
        copy = self.folder / "damaged-0"
        copy.mkdir(exist_ok=True)
        for path in self.segment.parent.iterdir():
            (copy / path.name).write_bytes(path.read_bytes())
        content[70] ^= 1
        (copy / self.segment.name).write_bytes(content)
        done = run("log", "verify", copy)
        self.assertEqual(done.code, 1)
        self.assertIn("checksum", done.out)
        done = run("log", "dump", "-r", copy)
        self.assertEqual(done.code, 1)
        self.assertIn("1 batch with a wrong checksum, whose records aren't shown", done.err)

    def test_tells_a_torn_end_from_damage(self):
        copy = self.folder / "torn-0"
        copy.mkdir(exist_ok=True)
        for path in self.segment.parent.iterdir():
            (copy / path.name).write_bytes(path.read_bytes())
        with open(copy / self.segment.name, "r+b") as log:
            log.truncate(self.segment.stat().st_size - 1)
        done = run("--output", "json", "log", "verify", copy)
        self.assertEqual(done.code, 1)
        self.assertTrue(all(f["remedy"] == "start" for f in done.json["findings"]), done.out)
        self.assertTrue(done.json["findings"])


class DirectoryOfKafka(Dumping, WithFolder):
    def rows(self, name):
        """What a file holds, each row without the file's name."""
        rows = self.dump(KAFKA / name)
        self.assertEqual({row.pop("file") for row in rows}, {str(KAFKA / name)})
        return rows

    def test_dumps_producers(self):
        name = "plain-0/00000000000000000023.snapshot"
        self.assertEqual(self.rows(name), [
            {"producer_id": 0, "producer_epoch": 0, "coordinator_epoch": -1, "last_timestamp": 1700000000050,
             "first_sequence": 19, "last_sequence": 19, "last_offset": 19, "offset_delta": 0},
            {"producer_id": 1, "producer_epoch": 0, "coordinator_epoch": -1, "last_timestamp": 1700000001022,
             "current_txn_first_offset": 20, "first_sequence": 2, "last_sequence": 2, "last_offset": 22,
             "offset_delta": 0}])
        self.assertIn("producer_id 1  producer_epoch 0  ", run("log", "dump", KAFKA / name).out)

    def test_dumps_a_producer_whose_last_word_was_a_marker(self):
        self.assertEqual(self.rows("plain-0/00000000000000000028.snapshot")[1],
                         {"producer_id": 1, "producer_epoch": 2, "coordinator_epoch": 0,
                          "last_timestamp": 1795551993116})

    def test_dumps_aborted_transactions(self):
        self.assertEqual(self.rows("plain-0/00000000000000000023.txnindex"),
                         [{"producer_id": 1, "first_offset": 24, "last_offset": 27, "last_stable_offset": 28}])

    def test_dumps_markers_of_transactions(self):
        batches = self.dump(KAFKA / "plain-0" / "00000000000000000023.log", "-r")
        markers = [(r["key"]["control"], r["value"]) for b in batches if b.get("control") for r in b["contents"]]
        value = {"type": "end_txn_marker", "version": 0, "coordinator_epoch": 0}
        self.assertEqual(markers, [("commit", value), ("abort", value)])

    def test_dumps_checkpoints(self):
        self.assertEqual(self.rows("plain-0/leader-epoch-checkpoint"), [{"leader_epoch": 0, "start_offset": 0}])
        self.assertEqual(self.rows("plain-0/partition.metadata"), [{"topic_id": "_7FDPkd2RyWlI8ezAi9TOg"}])
        self.assertEqual(self.rows("cleaner-offset-checkpoint"), [{"topic": "compacted", "partition": 0, "offset": 39}])

    def test_tells_what_is_wrong_with_a_file(self):
        for name, change, why in (
                ("00000000000000000023.snapshot", lambda content: content[:-1] + b"x", "checksum is wrong"),
                ("00000000000000000023.txnindex", lambda content: content + b"x", "entry 1 is cut short"),
                ("00000000000000000023.timeindex", lambda content: content + b"x", "1 bytes after the last whole"),
                ("leader-epoch-checkpoint", lambda content: content + b"1 5\n", "says 1 rows and has 2"),
                ("partition.metadata", lambda content: b"", "not in a form that is known")):
            with self.subTest(name):
                damaged = self.folder / name
                damaged.write_bytes(change((KAFKA / "plain-0" / name).read_bytes()))
                done = run("log", "dump", damaged)
                self.assertEqual(done.code, 1)
                self.assertIn(f"{damaged}: ", done.err)
                self.assertIn(why, done.err)

    def test_names_what_it_can_dump(self):
        done = run("log", "dump", KAFKA / "meta.properties")
        self.assertEqual(done.code, 2)
        self.assertIn("are dumped", done.err)
