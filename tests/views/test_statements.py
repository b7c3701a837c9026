"""CREATE, SHOW, EXPLAIN and DROP, with a distributed worker."""

from view_cases import ViewTest, row, state_topic

from testbed.waiting import wait_until


class Statements(ViewTest):
    group = "workers"

    def test_a_view_is_created_shown_explained_and_dropped(self):
        self.send("visits", [row(page="a"), row(page="a")])
        query = "SELECT page, count(*) AS n FROM visits GROUP BY ALL"
        explained = self.sql(f"EXPLAIN CREATE MATERIALIZED VIEW hits AS {query}")[0]
        self.assertIn("key: page", explained)
        self.assertNotIn("hits", self.topics())
        self.assertEqual(self.sql("--output", "csv", f"CREATE MATERIALIZED VIEW hits AS {query}; FROM hits")[0],
                         "page,n\na,2\n")
        self.assertEqual(self.sql("explain /* it */ materialized view \"hits\"")[0], explained)
        shown = self.shown("hits")
        self.assertEqual((shown["state"], shown["lag"], shown["skipped"]), ("RUNNING", 0, 0))
        self.assertGreater(shown["state_bytes"], 0)
        self.pause("hits")
        self.send("visits", [row(page="b")] * 3)
        self.assertEqual([self.shown("hits")[name] for name in ("state", "lag")], ["PAUSED", 3])
        self.resume("hits")
        self.expect("hits", [("a", 2), ("b", 3)])

        self.assertIn("exists already", self.refusal(f"CREATE MATERIALIZED VIEW hits AS {query}"))
        self.sql(f"CREATE MATERIALIZED VIEW IF NOT EXISTS hits AS {query}")
        self.create("all_hits", "SELECT sum(n) AS n FROM hits")
        self.assertIn("'all_hits' reads 'hits'", self.refusal("DROP MATERIALIZED VIEW hits"))
        self.sql("DROP MATERIALIZED VIEW all_hits DELETE TOPIC; DROP MATERIALIZED VIEW hits;"
                 "DROP MATERIALIZED VIEW IF EXISTS hits")
        wait_until("only the result is left", lambda: {name for name in self.topics() if "hits" in name} == {"hits"})
        wait_until("the local state is gone", lambda: not list(self.state.glob("*hits")))
        self.assertEqual(self.rows("FROM hits ORDER BY page"), [("a", 2), ("b", 3)])
        self.assertIn("no materialized view", self.refusal("DROP MATERIALIZED VIEW hits"))

    def test_a_replacement_writes_only_the_difference(self):
        self.send("sales", [row(shop="a", n=1), row(shop="b", n=1), row(shop="b", n=5), row(shop="c", n=7)])
        self.create("totals", "SELECT shop, sum(n) AS n FROM sales WHERE shop < 'c' GROUP BY ALL")
        self.create("totals", "SELECT shop, sum(n) AS n FROM sales WHERE shop > 'a' GROUP BY ALL", "CREATE OR REPLACE")
        self.assertCountEqual(self.changes("totals")[2:], [({"shop": "a"}, None), ({"shop": "c"}, {"shop": "c", "n": 7})])
        self.send("sales", [row(shop="b", n=1)])
        self.expect("totals", [("b", 7), ("c", 7)])
        self.create("totals", "SELECT shop, max(n) AS most FROM sales GROUP BY ALL", "CREATE OR REPLACE")
        self.assertEqual(self.sql("--output", "csv", "FROM totals ORDER BY 1")[0], "shop,most\na,1\nb,5\nc,7\n")
        self.assertIn("the key of the view", self.refusal(
            "CREATE OR REPLACE MATERIALIZED VIEW totals AS SELECT n, count(*) FROM sales GROUP BY ALL"))
        self.assertEqual(self.task("totals")["state"], "RUNNING")

    def test_a_view_without_a_key_keeps_equal_rows(self):
        self.send("lines", [row(level="ERROR"), row(level="INFO"), row(level="ERROR")])
        query = "SELECT level FROM lines WHERE level = 'ERROR'"
        self.create("errors", query)
        self.create("errors", query, "CREATE OR REPLACE")
        self.assertEqual(self.changes("errors"), [(None, {"level": "ERROR"})] * 2)
        self.assertEqual(self.rows("FROM errors"), [("ERROR",)] * 2)
        self.assertIn("DELETE TOPIC", self.refusal(
            "CREATE OR REPLACE MATERIALIZED VIEW errors AS SELECT DISTINCT level FROM lines"))

    def test_other_topics_are_never_written_or_leaked(self):
        self.send("mine", [row(n=1)])
        self.send("source", [row(n=1)])
        self.assertIn("is no view's", self.refusal("CREATE MATERIALIZED VIEW mine AS SELECT n FROM source"))
        self.configure("mine", "SELECT n FROM source")
        self.assertIn("isn't this view's", self.wait_for_state("mine", "FAILED"))
        self.sql("DROP MATERIALIZED VIEW mine DELETE TOPIC")
        self.assertEqual(self.changes("mine"), [(None, {"n": 1})])
        self.configure("leak", 'SELECT _value FROM "workers-config"')
        self.assertIn("Connect's internal topic", self.wait_for_state("leak", "FAILED"))
        self.assertFalse(self.topics() & {"leak", state_topic("leak"), state_topic("mine")})

    def test_a_configured_view_waits_for_its_input(self):
        self.configure("early", "SELECT kind, count(*) AS n FROM late GROUP BY ALL")
        wait_until("the view says why it waits", lambda: "no topic 'late'" in self.task("early").get("trace", ""))
        self.assertEqual(self.shown("early")["state"], "STALLED")
        self.send("late", [row(kind="x")])
        self.expect("early", [("x", 1)])

    def test_settings_that_a_view_would_ignore_are_refused(self):
        self.send("plain", [row(n=1)])
        self.assertIn("no transforms or converters", self.refusal(
            "CREATE MATERIALIZED VIEW avro WITH ('value.converter' = 'AvroConverter') AS SELECT n FROM plain", code=2))

    def test_ksql_gets_our_spelling(self):
        for statement, advice in [("CREATE STREAM s (n INT) WITH (kafka_topic = 't')", "CREATE MATERIALIZED VIEW"),
                                  ("SELECT count(*) FROM t WINDOW TUMBLING (SIZE 1 MINUTE) GROUP BY k", "time_bucket"),
                                  ("CREATE MATERIALIZED VIEW v AS SELECT * FROM t EMIT CHANGES", "leave out EMIT CHANGES"),
                                  ("CREATE TABLE x AS SELECT * FROM t EMIT CHANGES", "CREATE MATERIALIZED VIEW"),
                                  ("FROM TABLE(TUMBLE(TABLE t, DESCRIPTOR(ts), INTERVAL '1' MINUTE))", "time_bucket"),
                                  ("SELECT latest_by_offset(1)", "arg_max(value, _timestamp)"),
                                  ("SELECT count(*) FROM t WINDOW HOPPING (SIZE 5 MINUTES)", "hopping windows"),
                                  ("FROM a JOIN b FOR SYSTEM_TIME AS OF a.t ON true", "lookup("),
                                  ("SELECT ROWTIME", "_timestamp"),
                                  ("SELECT mz_now()", "clock is now()"),
                                  ("SUBSCRIBE TO v", "--follow"),
                                  ("REFRESH MATERIALIZED VIEW v", "needs no REFRESH"),
                                  ("DROP VIEW v", "DROP MATERIALIZED VIEW"),
                                  ("SHOW VIEWS", "SHOW MATERIALIZED VIEWS"),
                                  ("SHOW CREATE MATERIALIZED VIEW v", "EXPLAIN MATERIALIZED VIEW"),
                                  ("CREATE MATERIALIZED VIEW v SELECT 1", "should look like")]:
            self.assertIn(advice, self.refusal(statement))

    def test_unknown_properties_are_refused_by_name(self):
        self.send("usual", [row(n=1)])
        for properties, parts in [("kafka_topic = 'zz', PARTITIONS = 3, value_format = 'AVRO'",
                                   ["'kafka_topic'", "the view's name", "'PARTITIONS'", "one partition", "as JSON"]),
                                  ("'retention.ms' = '1000'", ["no property 'retention.ms'", "alter the topic"]),
                                  ("'errors.tolerence' = 'all'", ["did you mean 'errors.tolerance'?"])]:
            message = self.refusal(f"CREATE MATERIALIZED VIEW odd WITH ({properties}) AS SELECT n FROM usual", code=2)
            for part in parts:
                self.assertIn(part, message)
        config = {"connector.class": "MaterializedView", "view.name": "odd", "view.query": "SELECT n FROM usual",
                  "moldau.edition": "2027", "tasks.max": "1"}
        answer = self.worker.ask("PUT", "/connectors/odd/config", config | {"view.cache.size": "1"})
        self.assertIn("did you mean 'view.cache.bytes'?", answer.json["message"])
        self.worker.create("odd", config)
        self.expect("odd", [(1,)])

    def test_a_list_of_names_renames_the_columns(self):
        self.send("pairs", [row(k="a", v=1)])
        self.create("named", "SELECT k, count(*), sum(v) AS v FROM pairs GROUP BY ALL -- end",
                    options='(letter, "how many")')
        self.assertEqual(self.changes("named"), [({"letter": "a"}, {"letter": "a", "how many": 1, "v": 1})])
        self.assertIn("has only 1", self.refusal("CREATE MATERIALIZED VIEW more (a, b) AS SELECT k FROM pairs"))

    def test_unrelated_views_are_dropped_at_the_same_time(self):
        self.send("shared", [row(n=1)])
        names = [f"part{number}" for number in range(4)]
        for name in names:
            self.configure(name, "SELECT sum(n) AS n FROM shared")
        for name in names:
            self.expect(name, [(1,)])
        # No DROP may read an unrelated view's state, whether it is damaged or being deleted.
        self.pause("part0")
        self.send(state_topic("part0"), [{"key": "progress", "value": "{", "partition": 1}])
        for together in (names[1:], names[:1]):
            for process in [self.start(f"DROP MATERIALIZED VIEW {name} DELETE TOPIC") for name in together]:
                self.assertIn("dropped the view", process.communicate(timeout=120)[1])

    def test_a_replacement_keeps_the_time_zone_unless_the_session_sets_one(self):
        self.send("zoned", [row(t="2027-01-04T23:30:00Z", v=1), row(t="2027-01-04T10:30:00Z", v=2)])
        query = "SELECT t::TIMESTAMPTZ::DATE AS d, sum(v) AS v FROM zoned GROUP BY ALL"
        self.create("daily", query, "SET TimeZone = 'Europe/Prague'; CREATE")
        self.create("daily", query, "CREATE OR REPLACE", "WITH ('errors.tolerance' = 'all')")
        self.assertEqual(self.current("daily"), [("2027-01-04", 2), ("2027-01-05", 1)])
        explained = self.rows("EXPLAIN MATERIALIZED VIEW daily")[0][0]
        self.assertIn(f"query: {query}\ntime zone: Europe/Prague\n", explained)
        self.create("daily", query, "SET TimeZone = 'UTC'; CREATE OR REPLACE")
        self.assertEqual(self.current("daily"), [("2027-01-04", 3)])

    def test_a_column_that_another_view_reads_is_never_lost_in_silence(self):
        self.send("parts", [row(k="a", v=1), row(k="b", v=2)])
        self.create("below", "SELECT max(v) AS most, k, sum(v) AS s FROM parts GROUP BY ALL")
        self.create("above", "SELECT sum(s) AS t FROM below")
        self.create("beside", "SELECT count(*) AS n FROM below")
        renamed = "SELECT k, sum(v) AS total FROM parts GROUP BY ALL"
        self.assertRegex(self.refusal(f"CREATE OR REPLACE MATERIALIZED VIEW below AS {renamed}"),
                         "'above' reads the column \"?s\"? of 'below'")
        self.create("below", "SELECT k, sum(v) AS s FROM parts GROUP BY ALL", "CREATE OR REPLACE")
        config = self.worker.ask("GET", "/connectors/below/config").json
        self.worker.ask("PUT", "/connectors/below/config", config | {"view.query": renamed})
        wait_until("the reader says why it waits", lambda: "no longer has the column" in self.shown("above")["message"])
        self.assertEqual(self.current("above"), [(3,)])
        self.worker.ask("PUT", "/connectors/below/config", config)
        self.send("parts", [row(k="a", v=8)])
        self.expect("above", [(11,)])
        self.assertEqual([value["t"] for _, value in self.changes("above")], [3, 11])
        self.worker.ask("PUT", "/connectors/below/config", config | {"view.query": renamed})
        wait_until("the column is renamed", lambda: "total" in self.changes("below")[-1][1])
        self.create("above", "SELECT sum(total) AS t FROM below", "CREATE OR REPLACE")
        self.send("parts", [row(k="c", v=4)])
        self.expect("above", [(15,)])
        self.expect("beside", [(3,)])

    def test_a_file_is_refused_with_the_way_to_load_it(self):
        rates = self.folder / "rates.csv"
        rates.write_text("currency,rate\nEUR,1\n")
        for name in (rates, rates.name):
            message = self.sql(f"CREATE MATERIALIZED VIEW filed AS SELECT rate FROM '{name}'", code=1, cwd=self.folder)[1]
            self.assertRegex(message, "read the file.*--into")

    def test_the_refusal_after_a_drop_names_a_command_that_frees_the_name(self):
        self.send("edits", [row(n=1)])
        query = "SELECT sum(n) AS n FROM edits"
        self.create("draft", query)
        self.sql("DROP MATERIALIZED VIEW draft")
        self.tool(*self.refusal(f"CREATE MATERIALIZED VIEW draft AS {query}").split(": moldau ")[-1].split())
        wait_until("the topic is gone", lambda: "draft" not in self.topics())
        self.create("draft", query)
        self.assertEqual(self.current("draft"), [(1,)])
