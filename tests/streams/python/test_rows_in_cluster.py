"""Tables that are loaded before their streams, and input in Avro."""

import itertools
import json
import urllib.request
import uuid
from datetime import timedelta

import moldau.streams as ms
from cluster_case import ClusterCase
from testbed.ports import free_port
from testbed.waiting import wait_until

ROWS = 300


class LoadFirst(ClusterCase):
    def copy_in_transactions(self, topic):
        flow = ms.Builder()
        flow.stream(topic).to(copy := self.topic("copy", 3))
        with ms.Application(flow, copy, self.cluster.bootstrap_servers, guarantee="exactly_once", state_dir=self.folder):
            wait_until("the copy is whole", lambda: len(self.read(copy)) == ROWS)
        return copy

    def check_join(self, key_of, table_options, partitions, instances=1, has_markers=False, derive=None, **options):
        products = self.topic("products", partitions)
        self.write({"product": str(number)} for number in reversed(range(ROWS)))
        self.tool("-X", "batch.size=300", "produce", products, "-K", "|",
                  stdin="".join(f'{key_of(number)}|{{"id":{number}}}\n' for number in range(ROWS)))
        if has_markers:
            products = self.copy_in_transactions(products)
        flow = ms.Builder()
        orders = flow.stream(self.input, offset_reset="earliest").select_key(ms.field("product"))
        table = flow.table(products, **table_options)
        orders.left_join(derive(flow, table) if derive else table, lambda _, row: row["id"] if row else -1).to(self.output)
        for number in range(instances):
            # The table takes many fetches, and the stream only one.
            self.enterContext(ms.Application(flow, self.name, self.cluster.bootstrap_servers, **options,
                                             state_dir=self.folder / str(number),
                                             properties={"max.partition.fetch.bytes": "1"}))
        wait_until("every order has a result", lambda: len(self.read()) >= ROWS)
        self.assertEqual(sorted(self.read()), list(range(ROWS)))

    def test_a_plain_table_on_request(self):
        self.check_join(str, {"load_first": True}, 3)

    def test_a_captured_table_by_default(self):
        self.check_join(lambda number: json.dumps({"id": number}), {"value": ms.ROWS}, 3)

    def test_a_captured_table_whose_topic_ends_with_transaction_markers(self):
        self.check_join(lambda number: json.dumps({"id": number}), {"value": ms.ROWS}, 1, has_markers=True)

    def test_a_captured_table_in_two_instances_with_transactions(self):
        self.check_join(lambda number: json.dumps({"id": number}), {"value": ms.ROWS}, 4, 2, guarantee="exactly_once")

    def test_a_table_is_whole_although_the_application_starts_at_the_latest_offsets(self):
        self.check_join(str, {"value": ms.ROWS}, 2, offset_reset="latest")

    def test_a_captured_table_with_a_new_key(self):
        self.check_join(lambda number: f"old{number}", {"value": ms.ROWS}, 2,
                        derive=lambda _, table: table.to_stream().select_key(ms.field("id")).to_table("rekeyed"))

    def test_a_backlog_finds_the_rows_that_were_replaced_meanwhile(self):
        products = self.topic("products", 2)
        for price in range(3):
            self.tool("produce", products, "-K", "|", stdin=f'{{"id":7}}|{{"price":{price}}}\n')
            self.write([{"product": "7"}])
        flow = ms.Builder()
        orders = flow.stream(self.input).select_key(ms.field("product"))
        orders.join(flow.table(products, "prices", value=ms.ROWS), lambda _, row: row["price"]).to(self.output)
        with ms.Application(flow, self.name, self.cluster.bootstrap_servers, state_dir=self.folder) as app:
            wait_until("every order is joined", lambda: len(self.read()) == 3)
            self.assertEqual(app.store("prices").find("7"), {"price": 2})
        self.assertEqual(self.read(), [0, 1, 2])

    def check_changes_while_running(self, has_watermarks=False, **options):
        products, orders, joined = self.topic("products"), self.topic("orders", 2), {}
        flow = ms.Builder()
        if has_watermarks:
            flow.use_watermarks(timedelta(milliseconds=100))
        prices = flow.stream(orders).left_join(flow.table(products, value=ms.ROWS), lambda number, row: [number, row])
        prices.for_each(lambda pair: joined.update([pair]))
        rows = [{"price": 1}, {"price": 2}, None, {"price": 3}]
        # The changes linger on their way to the table.
        with ms.Application(flow, self.name, self.cluster.bootstrap_servers, state_dir=self.folder, **options,
                            properties={"linger.ms": "500"}):
            for number, row in enumerate(rows):
                self.tool("produce", products, "-K", "|", "-Z", stdin=f'{{"id":7}}|{json.dumps(row) if row else ""}\n')
                self.tool("produce", orders, "-K", "|", stdin=f"7|{number}\n")
                wait_until("the order is joined", lambda: number in joined)
        self.assertEqual(joined, dict(enumerate(rows)))

    def test_a_record_waits_for_an_earlier_change_but_not_for_the_commit_interval(self):
        self.check_changes_while_running(threads=2, commit_interval=timedelta(hours=1))

    def test_a_record_waits_for_an_earlier_change_with_transactions_and_watermarks(self):
        self.check_changes_while_running(has_watermarks=True, guarantee="exactly_once")

    def check_foreign_key_join(self, table_options, **options):
        self.tool("produce", makers := self.topic("makers"), "-K", "|", stdin='acme|{"city":"Brno"}\n')
        self.check_join(str, table_options, 2, **options, derive=lambda flow, table: table.join(
            flow.table(makers, **table_options), lambda product, maker: product | maker, "made", on=lambda _: "acme"))

    def test_a_foreign_key_join_of_plain_tables(self):
        self.check_foreign_key_join({"load_first": True})

    def test_a_foreign_key_join_of_captured_tables_with_transactions(self):
        self.check_foreign_key_join({"value": ms.ROWS}, guarantee="exactly_once")


class AvroInput(ClusterCase):
    SCHEMA = {"type": "record", "name": "Row", "fields": [{"name": "day", "type": {"type": "int", "logicalType": "date"}}]}

    def setUp(self):
        super().setUp()
        self.registry = ms.SchemaRegistry(self.cluster.schema_registry_url)
        self.data = ms.Avro(self.registry, self.SCHEMA, subject="rows").encode({"day": 1})
        self.flow = ms.Builder()

    def test_rows_have_their_logical_types(self):
        self.flow.table("in", "rows", value=ms.Rows(registry=self.registry))
        driver = ms.TopologyDriver(self.flow)
        driver.send_bytes("in", self.data, self.data)
        self.assertEqual(driver.table("rows"), {"1970-01-02": {"day": "1970-01-02"}})

    def test_rows_take_a_schemas_id_or_guid_from_a_header(self):
        with urllib.request.urlopen(f"{self.cluster.schema_registry_url}/subjects/rows/versions/1") as response:
            guid = b"\1" + uuid.UUID(json.load(response)["guid"]).bytes
        rows, row, payload = ms.Rows(registry=self.registry), {"day": "1970-01-02"}, self.data[5:]
        self.flow.table("local", "local", value=rows)
        self.flow.global_table("global", "global", value=rows)
        self.flow.stream("timed", value=rows, timestamp_of=lambda one: len(one["day"])).to("copied")
        # A forwarded header would make the plain JSON there unreadable.
        self.flow.table("copied", "timed", value=rows)
        for header in (self.data[:5], guid):
            driver = ms.TopologyDriver(self.flow)
            for topic in ("local", "global", "timed"):
                headers = [("__key_schema_id", header), ("__value_schema_id", header)]
                driver.send_bytes(topic, payload, payload, headers=headers)
                self.assertEqual(driver.table(topic), {"1970-01-02": row}, topic)
        with self.assertRaisesRegex(ms.StreamsError, "neither a schema's id nor its GUID"):
            driver.send_bytes("local", self.data, self.data, headers=[("__value_schema_id", b"")])

    def test_a_schema_id_in_a_header_is_refused_although_the_data_looks_like_another_schemas(self):
        own = ms.Avro(self.registry, self.SCHEMA, subject="rows")
        for serde in (ms.Avro(self.registry), own):
            for source, part in itertools.product(("stream", "table", "global_table", "timed"), ("key", "value")):
                with self.subTest(serde=serde, source=source, part=part):
                    flow, seen = ms.Builder(), []
                    serdes = {"key": serde, "value": serde}
                    if source == "timed":
                        flow.stream("in", **serdes, timestamp_of=seen.append)
                    elif source == "stream":
                        flow.stream("in", **serdes)
                    else:
                        getattr(flow, source)("in", "rows", **serdes)
                    headers = [(f"__{part}_schema_id", b"\0\0\0\1\0")]
                    with self.assertRaisesRegex(ms.StreamsError, f"the {part}'s schema id is in a header"):
                        ms.TopologyDriver(flow).send_bytes("in", self.data, self.data, headers=headers)
                    self.assertEqual(seen, [])

    def test_no_row_is_skipped_while_the_registry_is_down(self):
        absent = ms.SchemaRegistry(f"http://127.0.0.1:{free_port()}", {"max.retries": "0"})
        self.flow.stream("in", value=ms.Rows(registry=absent)).to("out")
        with self.assertRaisesRegex(ms.StreamsError, "registry"):
            ms.TopologyDriver(self.flow, on_error=ms.OnError.SKIP).send_bytes("in", None, self.data)

    def test_a_batch_takes_a_serde_that_only_reads(self):
        avro = ms.Avro(self.registry)
        self.flow.stream("in", key=avro, value=avro).map_batches(list, size=1, wait=timedelta(hours=1)).to("out")
        driver = ms.TopologyDriver(self.flow)
        driver.send_bytes("in", self.data, self.data)
        self.assertEqual(driver.take("out", key=ms.BYTES)[0][:2], (self.data, {"day": 1}))
