"""Times and numbers in text, scalars in JSON, and untidy files. test_spellings.py varies the queries."""

import json
import re
from decimal import Decimal

from sql_cases import SqlTest, parse_lines, plain_duckdb
from testbed.tool import run

EARLY, LATE = "2020-01-31T07:00:00+03:00", "2020-01-31 05:00:00Z"
SALES = "id,name,amount,day\n1,Anna,12.50,2026-01-31\n2,Bob,7.25,2026-02-14\n3,Cyril,1300.00,2026-03-25\n"


class FallbackTypes(SqlTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls().send(
            "events",
            [json.dumps({"id": number, "created": time, "kind": "a"}) for number, time in enumerate([LATE, EARLY, None])],
        )

    def test_times_keep_their_text_and_columns_their_names(self):
        out = self.sql("--output", "json", "SELECT min(created), max(hour(created)), count(id::INT) FROM events")[0]
        self.assertEqual(
            parse_lines(out), [{"min(created)": EARLY, 'max("hour"(created))': 5, "count(CAST(id AS INTEGER))": 3}]
        )
        self.assertEqual(
            self.rows(f"""
            SELECT id FROM events WHERE created = '2020-01-31T05:00:00Z';
            SELECT id FROM events WHERE created = '{LATE}' AND created < now();
            SELECT created FROM events ORDER BY 1;
            SELECT max(created::VARCHAR) FROM events"""),
            [(0,), (EARLY,), (LATE,), (None,), (EARLY,)],
        )

    def test_text_works_wherever_a_time_is_expected(self):
        self.assertEqual(
            self.rows("""BEGIN; CREATE TABLE gone AS SELECT hour(created) FROM events; ROLLBACK; BEGIN;
            SELECT strftime(created, '%H'), created - INTERVAL 1 HOUR, created > DATE '2020-01-31',
                to_json(created) > DATE '2020-01-31' FROM events WHERE id = 1;
            SELECT value FROM (UNPIVOT (SELECT created FROM events) ON created) ORDER BY 1; COMMIT"""),
            [("04", "2020-01-31T03:00:00Z", True, True), (EARLY,), (LATE,)],
        )

    def test_nanoseconds_decide_an_order(self):
        times = ["2020-01-31T06:00:00.0000009+01:00", "2020-01-31T05:00:00.000000911Z", "2020-01-31T04:00:00.000001-01:00"]
        self.send("nanos", [json.dumps({"t": time}) for time in reversed(times)])
        self.assertEqual(self.rows("SELECT list(t ORDER BY t) FROM nanos"), [(times,)])

    def test_a_time_does_not_make_other_text_a_number(self):
        self.assertIn("cast", self.refusal("FROM events WHERE created < now() AND kind > 1"))
        self.assertIn("strptime", self.refusal("SELECT hour(kind) FROM events"))

    def test_the_queries_within_other_statements_follow_the_same_rules(self):
        latest = "SELECT max(created) AS t FROM events"
        self.assertEqual(
            self.rows(f"""
            CREATE TABLE made AS {latest}; INSERT INTO made {latest}; FROM made;
            COPY ({latest}) TO 'latest.csv'; FROM 'latest.csv';
            SET VARIABLE t = ({latest}); SELECT getvariable('t');
            CREATE TABLE kept AS FROM events; DELETE FROM kept WHERE created < '2020-01-31 04:30';
            SELECT min(created) FROM kept;
            INSERT INTO kept FROM events WHERE id = 1; UPDATE kept SET id = 9 WHERE created > '2020-01-31 04:30';
            SELECT created FROM kept WHERE id = 9;
            DELETE FROM kept WHERE created < now() AND id <> 9; SELECT min(created) FROM kept;
            CREATE MACRO old(age) AS TABLE SELECT max(created) FROM events WHERE created < now() - age;
            FROM old(INTERVAL 1 DAY);
            SELECT a FROM (PIVOT events ON kind IN ('a') USING max(created) GROUP BY kind)"""),
            [(LATE,)] * 9,
        )
        self.assertEqual(
            self.rows("PIVOT (FROM events WHERE created > '2020-01-31 04:30') ON kind USING sum(id) GROUP BY kind"),
            [("a", 0)],
        )

    def test_a_pivot_that_takes_its_columns_from_the_data_follows_the_same_rules(self):
        hours = "PIVOT events ON hour(created) USING count(*) GROUP BY kind"
        for query, expected in (
            ("PIVOT events ON kind USING max(created) GROUP BY kind", [{"kind": "a", "a": LATE}]),
            (hours, [{"kind": "a", "4": 1, "5": 1}]),
            (f"CREATE TABLE made AS {hours}; FROM made", [{"kind": "a", "4": 1, "5": 1}]),
            (f"COPY ({hours}) TO 'hours.json'; FROM 'hours.json'", [{"kind": "a", "4": 1, "5": 1}]),
            (f'WITH events AS (FROM events WHERE id = 1), p AS ({hours}) SELECT "4" FROM p', [{"4": 1}]),
            ("PIVOT (SELECT kind, created FROM events) ON kind IN (SELECT 'a') USING min(created)", [{"a": EARLY}]),
            (
                "PIVOT (SELECT kind, created, 1 AS n FROM events) ON kind, n USING max(created), sum(hour(created))",
                [{"a_1_max(created)": LATE, 'a_1_sum("hour"(created))': 9}],
            ),
            ("PIVOT (FROM events WHERE created > now()) ON kind USING max(created) GROUP BY id", []),
        ):
            with self.subTest(query):
                out, err = self.sql("--output", "json", query)
                self.assertEqual((parse_lines(out), err), (expected, ""))
        many = self.rows("PIVOT (SELECT created, range AS n FROM events, range(30)) ON n USING max(created)")
        self.assertEqual(many, [(LATE,) * 30])

    def test_a_correlated_inequality_within_a_join_reads_text_as_times(self):
        joined = """SELECT x.id FROM events a JOIN (
            FROM events x WHERE EXISTS (FROM events y WHERE y.id < x.id AND {})) x ON x.id = a.id"""
        for condition in ("x.created < y.created", "hour(x.created) < hour(y.created)", "x.created < y._timestamp"):
            with self.subTest(condition):
                query = joined.format(condition)
                self.assertEqual(self.rows(f"{query}; CREATE MACRO earlier() AS TABLE {query}; FROM earlier()"), [(1,)] * 2)

    def test_text_beside_a_time_is_a_time(self):
        time, early, late = "TIMESTAMPTZ '2020-01-31 04:30:00Z'", "2020-01-31T04:00:00Z", "2020-01-31T05:00:00Z"
        middle = "2020-01-31T04:30:00Z"
        for expression, expected in (
            (f"greatest(created, {time})", [late, middle, middle]),
            (f"least({time}, created, now())", [middle, early, middle]),
            (f"coalesce(created, {time})", [late, early, middle]),
            ("ifnull(created, DATE '2020-01-01')", [late, early, "2020-01-01T00:00:00Z"]),
            (f"if(id = 0, {time}, created)", [middle, early, None]),
            (f"CASE id WHEN 0 THEN created WHEN 1 THEN NULL ELSE {time} END", [late, None, middle]),
            (f"list_min([created, {time}])", [middle, early, middle]),
            (f"coalesce(max(created) OVER (PARTITION BY id), {time})", [late, early, middle]),
            (f"hour(coalesce(created, {time})) || coalesce(created, kind)", ["5" + LATE, "4" + EARLY, "4a"]),
            (f"created IN ({time}, TIMESTAMPTZ '{early}')", [False, True, None]),
            (f"created IN (SELECT TIMESTAMPTZ '{early}')", [False, True, None]),
            (f"{time} + INTERVAL 30 MINUTE * id IN (SELECT created FROM events WHERE id < 2)", [False, True, False]),
            (f"created > ALL (SELECT {time})", [True, False, None]),
            ("created BETWEEN '2020-01-31 04:30' AND now()", [True, False, None]),
            (f"(SELECT max(t) FROM (SELECT created AS t UNION SELECT {time})) > {time}", [True, False, False]),
            ("count(created) OVER (ORDER BY created RANGE INTERVAL 1 HOUR PRECEDING)", [2, 1, 0]),
            ("hour(trim(created))", [5, 4, None]),
        ):
            with self.subTest(expression):
                self.assertEqual([one for (one,) in self.rows(f"SELECT {expression} FROM events ORDER BY id")], expected)

    def test_a_cast_takes_a_space_before_the_offset(self):
        self.send("ruby", ['{"t": "2020-01-31 00:00:00 -0500"}'])
        self.assertEqual(
            self.rows("SELECT t::TIMESTAMPTZ, '2020-01-31 06:00:00 +0100 CET'::TIMESTAMPTZ FROM ruby"),
            [("2020-01-31T05:00:00Z",) * 2],
        )

    def test_an_error_names_the_real_mistake_and_quotes_only_the_statement(self):
        self.assertIn('"kindd" not found', self.refusal("SELECT kindd FROM events WHERE created < now()"))
        self.assertIn("LINE 1: SELECT kindd FROM events", self.refusal("SELECT kindd FROM events"))
        for words in (
            ["SELECT kind::INT FROM events ORDER BY created"],
            ["PIVOT events ON kind USING sum(absent)"],
            ["FROM read_csv('absent.csv', colour = 1)"],
            ["--output", "parquet", "SELECT kindd FROM events"],
            ["--into", "unused", "SELECT kind::INT FROM events"],
        ):
            with self.subTest(words):
                for excerpt in re.findall(r"LINE \d+: (.*)", self.refusal(*words)):
                    self.assertIn(excerpt.strip("."), words[-1])
        self.assertLess(len(self.refusal("SELECT repeat('x', 1000000)::INT")), 5000)

    def test_a_view_keeps_its_clock_and_finds_its_columns_by_name(self):
        view = """CREATE VIEW v AS SELECT hour(created) AS h FROM events
                  WHERE created < ago(INTERVAL 1 DAY) AND year(now()) > id"""
        definition, *rows = self.rows(f"{view}; SELECT sql FROM duckdb_views() WHERE view_name = 'v'; FROM v")
        self.assertEqual(rows, [(5,), (4,)])
        for word in ("now()", "get_current_timestamp()", "t.created"):
            self.assertIn(word, definition[0])

    def test_json_scalars_join_and_match_by_their_value(self):
        self.send("orders", [json.dumps({"customer": one}) for one in (123, "124", 124, "n/a", {"id": 1}, 2**63 - 2)])
        self.send("customers", ['{"id": "124"}'])
        for condition, count in (
            ("customer = 124", 2),
            (f"customer = {2**63 - 1}", 0),
            ("customer NOT IN ('124', 'n/a')", 3),
            ("""customer = '"124"'""", 1),
            ("""customer = '{"id":1}'""", 1),
            ("""customer::VARCHAR LIKE '"%'""", 2),
            ("customer.id = 1", 1),
            ("EXISTS (FROM customers WHERE id = customer)", 2),
            ("customer IN (SELECT id FROM customers)", 2),
        ):
            with self.subTest(condition):
                self.assertEqual(self.rows(f"SELECT count(*) FROM orders WHERE {condition}"), [(count,)])
        self.assertEqual(
            self.rows("SELECT customer FROM orders JOIN customers ON customer = id ORDER BY orders._offset"),
            [("124",), (124,)],
        )

    def test_numbers_in_text_and_json_compute_by_their_value(self):
        self.send("quoted_prices", ['{"price": 1.5, "ms": "1580446800000"}', '{"price": "2.25"}', '{"price": ""}'])
        self.assertEqual(
            self.rows("""SELECT sum(price), median(price), max(price), sum(ifnull(price - 1, 0)) FROM quoted_prices;
                SELECT hour(epoch_ms(ms)), sum(ms) FROM quoted_prices WHERE ms > 5 GROUP BY ALL"""),
            [(Decimal("3.75"), Decimal("1.875"), "2.25", Decimal("1.75")), (5, 1580446800000)],
        )

    def test_bounds_on_numbers_and_text_select_the_same_records_everywhere(self):
        amounts = [25, "30.40", 200, "9", None, "100", 19.5]
        self.send("ranged", [json.dumps({"amount": amount, "order": {"total": amount}}) for amount in amounts])
        for condition, expected in (
            ("amount BETWEEN 20 AND 100", [0, 1, 5]),
            ('"order".total >= 20 AND "order".total < 100', [0, 1]),
            ("amount NOT BETWEEN 20 AND 30.3", [1, 2, 3, 5, 6]),
            ("amount IN (9, 25, 30)", [0, 3]),
            ("(_value->>'amount') IN (9, 25, 30)", [0, 3]),
            ("greatest(amount, 26) BETWEEN 27 AND 100", [1, 5]),
            ("amount * 2 BETWEEN 60.8 AND 200", [1, 5]),
        ):
            with self.subTest(condition):
                self.assertEqual(self.rows(f"SELECT _offset FROM ranged WHERE {condition}"), [(at,) for at in expected])
                self.assertEqual(self.offsets("ranged", condition), expected)
        view = self.start("--follow", "SELECT count(*) AS n, max(amount) AS top FROM ranged WHERE amount BETWEEN 20 AND 99")
        self.assertEqual(json.loads(view.stdout.readline())["value"], {"n": 2, "top": "30.40"})

    def test_a_number_with_more_digits_than_the_sample_is_not_rounded(self):
        self.send("long", ['{"n": "1"}'] * 4100 + ['{"n": "1.5"}'] + ['{"n": "1"}'] * 4100)
        self.assertIn("1.5 has more digits", self.refusal("SELECT sum(n) FROM long"))
        self.assertEqual(self.rows("--sample-all", "SELECT sum(n) FROM long"), [(Decimal("8201.5"),)])

    def test_a_sum_of_untidy_amounts_is_refused_with_a_remedy_that_works(self):
        for name, amounts in (
            ("gaps", [7.25, "NA", "1300.00"]),
            ("thousands", [7.25, "$1,300.00"]),
            ("euros", ["7,25", "1.300,00 €"]),
        ):
            (self.folder / f"{name}.csv").write_text("id;amount\n" + "".join(f"a;{amount}\n" for amount in amounts))
            self.send(name, [json.dumps({"amount": amount}) for amount in amounts])
            for source in (name, f"'{name}.csv'"):
                refusal = self.refusal(f"SELECT sum(amount) FROM {source}")
                self.assertNotIn("schema", refusal)
                remedy = re.search("write (.*), which", refusal)[1]
                self.assertEqual(self.rows(f"SELECT sum({remedy}) FROM {source}"), [(Decimal("1307.25"),)])
        self.assertIn("TRY_CAST", self.sql("SELECT median(amount) FROM gaps")[1])

    def test_the_spellings_of_a_json_scalar_are_one_value(self):
        values = [7, "7", "7.0", "007", 7.5, "7.50", True, "true", "a,b"]
        self.send("spelled", [json.dumps({"v": value}) for value in values])
        self.assertCountEqual(
            self.rows("SELECT v, count(*) FROM spelled GROUP BY v"),
            [(7, 3), ("007", 1), (Decimal("7.5"), 2), (True, 2), ("a,b", 1)],
        )
        self.assertEqual(
            self.rows("""SELECT list((SELECT count(*) FROM spelled b WHERE b.v = a.v) ORDER BY _offset) FROM spelled a;
                SELECT count(*) FROM spelled WHERE v::VARCHAR = '7';
                SELECT len(list(DISTINCT v ORDER BY v)) FROM spelled;
                SELECT string_agg(DISTINCT v ORDER BY v DESC) FROM spelled WHERE _offset IN (0, 1, 4);
                SELECT count(*) FROM spelled WHERE v ->> '$' = '7.50'"""),
            [([3, 3, 3, 1, 2, 2, 2, 2, 1],), (2,), (5,), ("7.5,7",), (1,)],
        )
        expected = 'v\n7\n7\n7.0\n007\n7.5\n7.50\ntrue\ntrue\n"a,b"\n'
        self.assertEqual(self.sql("--output", "csv", "SELECT v FROM spelled")[0], expected)
        self.sql("COPY (SELECT v FROM spelled) TO 'spelled.csv'")
        self.assertEqual((self.folder / "spelled.csv").read_text(), expected)

    def test_keys_and_headers_rank_as_numbers(self):
        self.send("letters", [{"key": str(n), "value": "x", "headers": {"at": str(n)}} for n in (80, 180, 9)])
        self.assertEqual(
            self.rows("""SELECT max(_key), min(_headers['at']) FROM letters;
                SELECT _key FROM letters WHERE _headers['at'] > 10 ORDER BY _headers['at'] DESC"""),
            [("180", "9"), ("180",), ("80",)],
        )

    def test_a_cast_to_a_date_uses_the_zone_of_the_session(self):
        self.send("days", ['{"t": "2020-01-31T23:00:00Z"}', '{"t": "2020-01-31 23:00:00,500"}'])
        self.assertEqual(
            self.rows("SET TimeZone = 'Asia/Tokyo'; SELECT t::DATE, hour(t::TIMESTAMP), day(t) FROM days"),
            [("2020-02-01", 8, 1), ("2020-01-31", 23, 31)],
        )

    def test_the_dates_of_spreadsheets_are_dates_or_get_a_warning(self):
        (self.folder / "dates.csv").write_text(
            'us,de,open,named\n12/28/2026,1.12.2026,1/2/2026,"Dec 28, 2026"\n9/9/2026,9.9.2026,2/1/2026,"Sep 9, 2026"\n'
        )
        self.assertEqual(
            self.rows("""SELECT max(us), max(de), max(month(de)), count_if(us = '2026-09-09'), count_if(us > de),
                max(strptime(us, '%m/%d/%Y'))::DATE FROM 'dates.csv'"""),
            [("12/28/2026", "1.12.2026", 12, 1, 1, "2026-12-28")],
        )
        for expression in ("max(open)", "open > '2026-01-15'", "min(named)"):
            self.assertIn("strptime", self.sql(f"SELECT {expression} FROM 'dates.csv'")[1])

    def test_text_from_json_is_ranked_by_its_values(self):
        rows = [(99, LATE, "Nan"), ("120", EARLY, "Zoe"), (-5.5, None, "Inf"), (None, None, "Ada")]
        self.send("bodies", [json.dumps({"n": n, "t": t, "name": name, "low": 100}) for n, t, name in rows])
        for n in ("(_value->>'n')", "json_extract_string(_value, '$.n')"):
            self.assertEqual(
                self.rows(f"""SELECT max({n}), min({n}), arg_max(name, {n}), list({n} ORDER BY {n}), count_if({n} > '100'),
                    count_if('99' >= {n}), count_if({n} > (_value->>'low')), max({n}::VARCHAR) FROM bodies"""),
                [("120", "-5.5", "Zoe", ["-5.5", "99", "120", None], 1, 2, 1, "99")],
            )
        self.assertEqual(
            self.rows("""SELECT max(t), count_if(t >= '2020'), count_if(t < '2020'), count_if(t > '2020-01-31 04:30'),
                list(name ORDER BY name) FROM (SELECT _value->>'t' AS t, _value->>'name' AS name FROM bodies)"""),
            [(LATE, 2, 0, 1, ["Ada", "Inf", "Nan", "Zoe"])],
        )
        self.assertEqual(self.offsets("bodies", "(_value->>'n') > '100'"), [1])
        self.assertIn("::DOUBLE", self.sql("SELECT median(_value->>'n') FROM bodies")[1])

    def test_iso_times_are_not_compared_with_other_text(self):
        self.send("plain_days", ['{"day": "2020-01-31", "name": "Ada"}'])
        for query in (
            "FROM events WHERE created >= '03/04/2020'",
            "FROM events WHERE created = '31.1.2020'",
            "FROM events WHERE created BETWEEN '2020' AND 'yesterday'",
            "FROM events WHERE '2020-3-4' < created",
            "FROM events WHERE (_value->>'created') >= '03/04/2020'",
            "FROM plain_days WHERE day >= '03/04/2020'",
        ):
            with self.subTest(query):
                self.assertIn("as in '2026-01-31'", self.refusal(query))
        self.assertEqual(
            self.rows("""SELECT count_if(created >= '2020-01'), count_if(created < '2020'), count_if(created > ''),
                count_if(created = 'none'), count_if(kind > '03/04/2020') FROM events"""),
            [(2, 0, 2, 0, 3)],
        )

    def test_clear_amounts_are_ranked_by_their_value(self):
        (self.folder / "amounts.csv").write_text(
            "us;de;share;call\n$1,300.00;100,10;28%;12:14 AM\n$600.00;9,99;9%;10:12 PM\n$70.00;1.200,00;10%;3:53 AM\n"
        )
        self.assertEqual(
            self.rows("""SELECT max(us), min(de), max(share), list(de ORDER BY de), count_if(us > '$500.00'),
                count_if(de > '9,99'), count_if(de > '9.98'), count_if(us > de)
                FROM read_csv('amounts.csv', delim = ';')"""),
            [("$1,300.00", "9,99", "28%", ["9,99", "100,10", "1.200,00"], 2, 2, 3, 2)],
        )
        remedy = re.search("or (strptime.*TIME)", self.sql("SELECT min(call) FROM 'amounts.csv'")[1])[1]
        self.assertEqual(self.rows(f"SELECT arg_min(call, {remedy}) FROM 'amounts.csv'"), [("12:14 AM",)])
        (self.folder / "currencies.csv").write_text("id;amount\na;$7.25\nb;€13.00\n")
        self.assertIn("by the alphabet", self.sql("SELECT max(amount) FROM 'currencies.csv'")[1])

    def test_the_fields_of_an_envelope_get_a_hint_that_works(self):
        event = {"op": "u", "before": {"price": 1}, "after": {"price": 2}, "source": {"connector": "postgresql"}}
        self.send("changes", [json.dumps(event)])
        for name in ("before.price", "after.price", "before", "op"):
            self.assertIn("_value->>'$.before.price'", self.refusal(f"SELECT {name} FROM changes"))
        self.assertEqual(
            self.rows("SELECT _value->>'$.before.price', price, _operation FROM topic('changes')"), [("1", 2, "update")]
        )
        self.assertNotIn("change event", self.refusal("SELECT op FROM events"))

    def test_a_text_default_beside_mixed_types_gets_a_hint_that_works(self):
        self.send("defaults", ['{"price": 1}', '{"price": "a"}', "{}"])
        remedy = re.search("as in (.*)", self.refusal("SELECT coalesce(price, 'none') FROM defaults"))[1]
        self.assertEqual(self.rows(f"SELECT {remedy} FROM defaults"), [("1",), ("a",), ("none",)])

    def test_common_mistakes_get_a_hint(self):
        self.send("hints", ['{"log.level": "INFO", "ts": 1580446800000, "day": "31 of May"}'])
        for condition, hint in (
            ("log.level = 'INFO'", 'as in "log.level"'),
            ("ts > '2020-01-31 09:00'", "epoch_ms"),
            ("_timestamp > 1700000000000", "epoch_ms"),
            ("date_trunc('day', ts) < now()", "epoch_ms"),
            ("day::TIMESTAMP < now()", "strptime"),
        ):
            with self.subTest(condition):
                self.assertIn(hint, self.refusal(f"FROM hints WHERE {condition}"))

    def test_json_keeps_its_type_and_its_casts_beside_times_and_in_views(self):
        self.send("mixed", [json.dumps({"created": LATE, "code": code, "n": 9}) for code in ("10", 9.5, {"at": EARLY})])
        self.assertEqual(
            self.rows("""
            CREATE VIEW quoted AS FROM mixed WHERE code::VARCHAR LIKE '"%'; SELECT code FROM quoted;
            CREATE VIEW hours AS SELECT code, hour(created) AS h FROM mixed WHERE code = '10' AND n < 10;
            SELECT code FROM hours;
            SELECT list(code) FROM mixed WHERE created < now() AND code.at < now() AND n > _offset"""),
            [("10",), ("10",), ([{"at": EARLY}],)],
        )

    def test_an_enum_of_postgresql_has_the_order_of_its_labels(self):
        def event(connector, labels, status):
            def structure(name, *fields):
                return {"type": "struct", "optional": True, "field": name, "fields": fields}

            enum = {"type": "string", "field": "status", "name": "io.debezium.data.Enum",
                    "parameters": {"allowed": labels}}
            schema = structure("", structure("before", enum), structure("after", enum), {"type": "string", "field": "op"},
                               structure("source", {"type": "string", "field": "connector"}))
            return json.dumps({"schema": schema | {"name": "orders.Envelope"}, "payload": {
                "before": None, "after": {"status": status}, "op": "c", "source": {"connector": connector}}})

        # The second label has been renamed.
        events = [("new,it's paid,done", "it's paid"), ("new,settled,done", "done"), ("new,settled,done", "new")]
        for connector in ("postgresql", "mysql"):
            self.send(connector, [event(connector, *one) for one in events])
        self.send("comma_labels", [event("postgresql", "z,y,b, c,a", status) for status in ("a", "b, c", "z,y")])
        flat = {"type": "struct", "fields": json.loads(event("postgresql", *events[0]))["schema"]["fields"][0]["fields"]}
        self.send("flattened", [{"value": json.dumps({"schema": flat, "payload": {"status": status}}),
                                 "headers": {"__debezium.context.connectorName": "postgresql"}}
                                for status in ("new", "done")])
        for query, expected in [
            ("SELECT list(status ORDER BY status) FROM {}", ["new", "it's paid", "done"]),
            ("SELECT [min(status), max(status), max(least(status, 'settled'))] FROM {}", ["new", "done", "settled"]),
            ("SELECT count(*) FROM {} WHERE status BETWEEN 'new' AND 'settled'", 2),
            ("SELECT max(r) FILTER (status = 'done') FROM (SELECT status, rank() OVER (ORDER BY status) AS r FROM {})", 3),
            ("SELECT max(coalesce(status, 'new')) FROM {}", "done"),
            ("SELECT max(coalesce(status, 'none')) FROM {}", "new"),
            ("SELECT max(status::VARCHAR) FROM {}", "new"),
            ("SELECT max(status) FROM topic('mysql')", "new"),
            ("SELECT list(status ORDER BY status) FROM topic('comma_labels')", ["z,y", "b, c", "a"]),
            ("SELECT max(status) FROM topic('flattened')", "done"),
        ]:
            with self.subTest(query):
                self.assertEqual(self.rows(query.format("topic('postgresql')")), [(expected,)])
        self.assertIn("no label", self.refusal("FROM topic('postgresql') WHERE status > 'payed'"))
        self.assertIn("order of an enum", self.refusal("SELECT median(status) FROM topic('postgresql')"))

    def test_an_enum_keeps_its_order_in_an_array_and_in_plain_json(self):
        labels = "new,paid,done"
        enum = {"type": "string", "optional": True, "name": "io.debezium.data.Enum", "parameters": {"allowed": labels}}
        schema = {"type": "struct", "fields": [enum | {"field": "status"},
                                               {"type": "array", "field": "steps", "optional": True, "items": enum}]}
        rows = [{"status": "done", "steps": ["new", "done"]}, {"status": "new", "steps": ["new", "paid", None]},
                {"status": None, "steps": None}]
        context = {"__debezium.context.connectorName": "postgresql"}
        self.send("with_schema", [{"value": json.dumps({"schema": schema, "payload": row}), "headers": context}
                                  for row in rows])
        types = {"moldau.types": json.dumps({"enums": {"status": labels, "steps": labels}})}
        self.send("without_schema", [{"value": json.dumps(row), "headers": context | types} for row in rows])
        for topic in ("with_schema", "without_schema"):
            for query, expected in [
                ("SELECT max(status) FROM {}", "done"),
                ("SELECT max(steps[2]) FROM {}", "done"),
                ("SELECT max(step) FROM (SELECT unnest(coalesce(steps, [])) AS step FROM {})", "done"),
                ("SELECT max(step) FROM {}, unnest(steps || steps) s(step)", "done"),
                ("SELECT count(*) FROM {} WHERE 'paid' < ANY(steps)", 1),
                ("SELECT max(steps) FROM {}", ["new", "done"]),
                ("SELECT status FROM {} ORDER BY steps LIMIT 1", "new"),
                ("SELECT status FROM {} WHERE steps >= ['new', 'done']", "done"),
                ("SELECT max((steps::VARCHAR[])[2]) FROM {}", "paid"),
                ("SELECT max(coalesce(steps, ['none', 'unknown'])[2]) FROM {}", "unknown"),
            ]:
                with self.subTest(query, topic=topic):
                    self.assertEqual(self.rows(query.format(topic)), [(expected,)])
            self.assertIn("order of an enum", self.refusal(f"SELECT list_max(steps) FROM {topic}"))

    def test_percentiles_keep_their_digits(self):
        self.send("prices", ['{"price": 1.25}', '{"price": 1.26}'])
        self.assertEqual(
            self.rows("""
            CREATE VIEW middle AS SELECT median(price) AS m FROM prices; SELECT m, m > 1.25, round(m, 2) FROM middle;
            SELECT quantile_cont(price, [0.3, 0.99]), mad(price), median(_offset) FROM prices"""),
            [
                (Decimal("1.255"), True, Decimal("1.26")),
                ([Decimal("1.253"), Decimal("1.2599")], Decimal("0.005"), Decimal("0.5")),
            ],
        )

    def test_half_a_cent_is_rounded_away_from_zero(self):
        cents = range(-14200, 14200, 71)
        self.send("halves", [f'{{"n": {n}, "price": {Decimal(n + more) / 100}}}' for n in cents for more in (0, 1)])
        spellings = ["round(avg(price), 2)", "avg(price)::DECIMAL(10,2)", "round(sum(price) / count(*), 2)",
                     "round(coalesce(avg(price), 0) * 100) / 100", "round(max(avg(price)) OVER (PARTITION BY n), 2)"]
        self.assertEqual(self.rows(f"SELECT {', '.join(spellings)} FROM halves GROUP BY n ORDER BY n"),
                         [(Decimal(n + (n >= 0)) / 100,) * len(spellings) for n in cents])
        self.assertEqual(self.rows("SELECT round(x, 2) FROM (VALUES (1.00499999999999e0), (123456789012345.5e0)) t(x)"),
                         [(Decimal("1.0"),), (Decimal("123456789012345.5"),)])

    def test_percentiles_print_no_more_digits_than_they_need(self):
        self.send("fares", [json.dumps({"fare": fare, "fee": 7.25, "big": 12345678901.25}) for fare in (882.99, 888, 888)])
        query = """SELECT median(fee) AS a, 2 * median(fee) AS b, quantile_cont(fee, [0.3, 0.7]) AS c, mad(fee) AS d,
            quantile_cont(fare, 0.05) AS e FROM fares"""
        self.assertEqual(self.sql("--output", "csv", query)[0], 'a,b,c,d,e\n7.25,14.50,"[7.25, 7.25]",0.00,883.491\n')
        self.assertEqual(
            self.sql("--output", "json", query)[0], '{"a":7.25,"b":14.50,"c":[7.25,7.25],"d":0.00,"e":883.491}\n'
        )
        shares = [number / 100 for number in range(101)]
        big = Decimal("12345678901.25")
        expected = [min(888, Decimal("882.99") + Decimal("10.02") * number / 100) for number in range(101)]
        self.assertEqual(
            self.rows(f"SELECT quantile_cont(fare, {shares}), quantile_cont(big, {shares}) FROM fares"),
            [(expected, [big] * 101)],
        )
        each = ", ".join(f"quantile_cont(fare, {share}) OVER ()" for share in shares[::7])
        self.assertEqual(self.rows(f"SELECT {each} FROM fares LIMIT 1"), [tuple(expected[::7])])

    def test_numbers_in_text_are_ranked_with_a_warning_whose_remedies_work(self):
        for name, amounts in (
            ("missing", ["7.25", "NA", "1300.00"]),
            ("grouped", ["7.25", "$1,300.00"]),
            ("commas", ["7,25", "1.300,00", "-"]),
            ("unclear", ["950", "1,300"]),
            ("percentages", ["9%", "NA", "1300%"]),
        ):
            (self.folder / f"{name}.csv").write_text("id;amount\n" + "".join(f"a;{amount}\n" for amount in amounts))
            self.send(name, [json.dumps({"amount": amount}) for amount in amounts])
            for source in (name, f"'{name}.csv'", f"read_csv('{name}.csv')"):
                err = self.sql(f"SELECT max(amount) FROM {source}")[1]
                number, text = re.search("write (.*) to rank the numbers, or (.*) to keep", err).groups()
                self.assertEqual(
                    self.rows(
                        f"SELECT max({number}), max({text}) FROM {source}; SELECT {number} AS n, 0 FROM {source} "
                        "ORDER BY n DESC LIMIT 1"
                    ),
                    [(1300, max(amounts)), (1300, 0)],
                )
        for query in ("FROM grouped ORDER BY amount", "FROM grouped WHERE amount > '100'"):
            self.assertIn("by the alphabet", self.sql(query)[1])
        self.send("places", ['{"zip": "01067", "host": "10.200.100.100"}', '{"zip": "80331", "host": "9.200.100.100"}'])
        self.assertEqual(self.rows("SELECT max(zip) FROM places GROUP BY host ORDER BY host"), [("01067",), ("80331",)])

    def test_a_search_finds_escaped_text_and_the_lines_that_the_console_shows(self):
        self.send(
            "escaped", [r'{"name": "M\u00fcller", "page": "\/shop", "dir": "C:\\tmp"}', '{"state":"failed"}', "Müller \\"]
        )
        for condition, expected in (
            ("_value ILIKE '%müller%'", [0, 2]),
            ("_value NOT LIKE '%/shop%' AND _value NOT LIKE '%ü%'", [1]),
            ("contains(lower(_value), 'c:\\tmp')", [0]),
            ("regexp_matches(_value, 'Mü.*/shop')", [0]),
            ("""_value LIKE '%"state": "failed"%'""", [1]),
            ("""_value LIKE '%"name":"Mü%'""", [0]),
            ("_value LIKE '%\\u00fc%'", [0]),
        ):
            with self.subTest(condition):
                self.assertEqual([one for (one,) in self.rows(f"SELECT _offset FROM escaped WHERE {condition}")], expected)
                done = run("consume", "escaped", "-e", "-f", "%o\\n", "--where", condition, bootstrap=self.broker.bootstrap)
                self.assertEqual(([int(line) for line in done.lines], done.err), (expected, ""))

    def test_a_star_does_not_show_an_excluded_field_in_the_value(self):
        self.send("cards", ['{"name": "ada", "card": "4111"}'])
        script = """SELECT * EXCLUDE (card) FROM cards; SELECT c.* REPLACE ('x' AS card) FROM cards c ORDER BY _key;
            CREATE VIEW v AS SELECT * EXCLUDE (card, _offset, _partition) FROM cards WHERE _value IS NOT NULL; FROM v;
            COPY (SELECT COLUMNS(lambda c: c <> 'card') FROM cards) TO 'cards.json'; FROM 'cards.json'"""
        out = self.sql("--output", "csv", script)[0]
        self.assertEqual((out.count("ada"), "_value" in out), (4, False))
        for query, shows in (
            ("SELECT * EXCLUDE (card) FROM cards", False),
            ("FROM cards", True),
            ("SELECT name, _value FROM cards", True),
            ("FROM cards a JOIN cards b USING (name)", True),
            ("SELECT * EXCLUDE (card), _value FROM cards", True),
        ):
            with self.subTest(query):
                (self.folder / "cards.parquet").write_bytes(self.sql("--output", "parquet", query, text=False)[0])
                self.assertEqual("_value" in plain_duckdb().sql(f"FROM '{self.folder}/cards.parquet'").columns, shows)

    def test_reads_csv_files_as_people_save_them(self):
        (self.folder / "clean.csv").write_text(SALES)
        expected = self.sql("--output", "json", "FROM 'clean.csv'")[0]
        for content, note in (
            ("Sales,,,\n,,,\n" + SALES, "line 3"),
            ("\ufeffSales\r\n" + SALES, "line 2"),
            ("Customer,,Order,\n" + SALES, "line 2"),
            ("sep=;\n" + SALES.replace(",", ";"), ""),
            (SALES.replace("\n2", "\n  \n,,,\n2"), ""),
            (SALES.replace("\n", "\r\n", 2), ""),
            (SALES.replace("\n", ",\n"), ""),
            (SALES.replace(",", ", "), ""),
            (SALES.replace("1300.00", '"1,300.00"'), ""),
            (SALES.replace(",", ";").replace(".", ",").replace("1300", "1.300"), ""),
            (SALES + "Total,,1319.75,\n", "line 5"),
            (SALES + ",,1319.75,\n", "line 5"),
            (SALES.replace("\n", "\n,,EUR,\n", 1), "line 2"),
            ("Account:,Main\nPeriod:,May\n\n" + SALES, "line 4"),
        ):
            with self.subTest(content):
                (self.folder / "saved.csv").write_bytes(content.encode())
                out, err = self.sql("--output", "json", "FROM 'saved.csv'; FROM read_csv('saved.csv')")
                self.assertEqual((out, note in err, bool(err)), (expected * 2, True, bool(note)))
        (self.folder / "saved.csv").write_text("name,n\nShell,2\nTotal,2\n")
        remedy = re.search(r"\(Total,2\) may hold totals.* with (.*)", self.refusal("FROM 'saved.csv'"), re.DOTALL)[1]
        self.assertEqual(self.rows(f"SELECT sum(n) FROM {remedy}"), [(4,)])
        (self.folder / "saved.csv").write_bytes(b',note,n\r\n0,"a\r\n,,\n""b""",1\n1,5 in,\n')
        self.assertEqual(self.rows("FROM 'saved.csv'"), [(0, 'a\r\n,,\n"b"', 1), (1, "5 in", None)])
        (self.folder / "saved.csv").write_text("Sales,,,\n" + SALES + "4,Dana\n")
        self.assertRegex(self.refusal("FROM 'saved.csv'"), "'saved.csv' can't be read.*line 6")

    def test_years_in_a_csv_header_are_names(self):
        (self.folder / "years.csv").write_text("name,2024,2025\nAnna,1,2\nBob,3,4\n")
        for source in ("'years.csv'", "read_csv('years.csv')"):
            self.assertEqual(self.rows(f'SELECT count(*), sum("2025") FROM {source}'), [(2, 6)])
        (self.folder / "years.csv").write_text("name,2024\nAnna,1\nBob,3\n")
        self.assertIn("header = true", self.refusal("FROM 'years.csv'"))

    def test_the_numbered_header_of_pandas_is_no_row(self):
        (self.folder / "series.csv").write_text(",0\na,1\nb,2\n")
        self.assertIn("header = true", self.refusal("FROM 'series.csv'"))
        self.assertEqual(self.rows("FROM read_csv('series.csv', header = true)"), [("a", 1), ("b", 2)])

    def test_versions_in_a_csv_file_stay_as_they_are(self):
        (self.folder / "versions.csv").write_text("Version,app_version,conversion\n3.1,1.9,0.5\n3.10,1.10,0.25\n")
        self.assertEqual(
            self.rows("FROM 'versions.csv'"), [("3.1", "1.9", Decimal("0.5")), ("3.10", "1.10", Decimal("0.25"))]
        )

    def test_the_remedies_for_a_footer_and_for_an_unclear_point_work(self):
        def apply_remedies(content):
            (self.folder / "unclear.csv").write_text(content)
            calls = re.findall(r"read_csv\(.*", self.refusal("FROM 'unclear.csv'"))
            return [self.rows(f"SELECT sum(amount) FROM {call.replace('COLUMN', 'amount')}")[0][0] for call in calls]

        self.assertEqual(apply_remedies(SALES + "\nPrinted today\n"), [Decimal("1319.75")])
        self.assertEqual(apply_remedies("name;amount\nAnna;12\nBob;1.300\n"), [1312, Decimal("13.3")])

    def test_no_setting_shows_the_environment(self):
        self.environment = {
            **self.environment,
            "HTTP_PROXY": "http://ada:hidden@proxy.invalid",
            "HOME": str(self.folder / "hidden"),
        }
        self.assertEqual(self.rows("SELECT name FROM duckdb_settings() WHERE value LIKE '%hidden%'"), [])

    def test_deep_nesting_is_refused_also_when_the_query_makes_it(self):
        self.send("depths", ['{"n": 100000}', '{"n": 2}'])
        nested = "(repeat('[', n) || repeat(']', n))"
        for condition in (f"{nested}::JSON::VARIANT IS NOT NULL", f"json_contains({nested}, '[]')"):
            with self.subTest(condition):
                self.assertIn("1000 levels", self.refusal(f"SELECT n FROM depths WHERE {condition}"))
                self.assertEqual(self.rows(f"SELECT n FROM depths WHERE _offset = 1 AND {condition}"), [(2,)])
                done = self.consume("depths", condition)
                self.assertEqual((done.code, done.lines, "1000 levels" in done.err), (1, ["1"], True))

    def test_a_deeply_nested_structure_of_a_json_transform_is_refused(self):
        structure = """repeat('[', {0}) || '"INTEGER"' || repeat(']', {0})"""
        for function in ("from_json", "from_json_strict", "JSON_TRANSFORM", 'system.main."json_transform_strict"'):
            with self.subTest(function):
                call = f"{function}('[[' || id || ']]', {structure})"
                self.assertIn("1000 levels", self.refusal(f"SELECT {call.format(100_000)} FROM events"))
                self.assertIn("1000 levels", self.consume("events", f"{call.format(100_000)} IS NULL").err)
                self.assertEqual(self.offsets("events", f"{call.format(2)} = [[1]]"), [1])
        out = self.sql("--output", "json", """SELECT from_json(_value, '{"id":"INT"}') FROM events WHERE id = 1""")[0]
        self.assertEqual(parse_lines(out), [{"""from_json(_value, '{"id":"INT"}')""": {"id": 1}}])

    def test_a_deeply_nested_record_fails_alone(self):
        self.send("deep", [json.dumps({"j": "[" * depth + "]" * depth}) for depth in (100_000, 1000)])
        done = run(
            "consume",
            "deep",
            "-e",
            "-f",
            "%o\\n",
            "--where",
            "j::JSON::VARIANT IS NOT NULL",
            bootstrap=self.broker.bootstrap,
        )
        self.assertEqual((done.code, done.lines), (1, ["1"]))
        self.assertIn("1000 levels", done.err)
