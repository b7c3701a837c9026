"""Seeded questions about text and JSON columns, each in several spellings.

All spellings must give the answer of plain DuckDB on a table with real times and numbers. MOLDAU_SQL_QUERIES sets the
number of rounds, and MOLDAU_SQL_SEED the seed.
"""

import json
import os
from datetime import UTC, datetime, timedelta, timezone
from random import Random

from sql_cases import SqlTest, parse_lines, plain_duckdb

ROUNDS = int(os.environ.get("MOLDAU_SQL_QUERIES", "16")) // 4
START = datetime(2020, 1, 31, tzinfo=UTC)
DEFINITIONS = """
    CREATE VIEW viewed AS SELECT * FROM events;
    CREATE TABLE copied AS FROM events;
    CREATE MACRO since(first) AS TABLE FROM events WHERE id >= first;
    CREATE MACRO is_less(a, b) AS a < b;
"""
SOURCES = [
    "events e",
    "topic('events') e",
    "(FROM events) e",
    "viewed e",
    "copied e",
    "since(0) e",
    "defined e",
    "(FROM events WHERE id < 9 UNION ALL FROM events WHERE id >= 9) e",
    "events e JOIN range(99) r(id) USING (id)",
    "(SELECT DISTINCT * FROM events) e",
    "events e SEMI JOIN events other ON e.id = other.id",
]
TIMES = [
    "created",
    "(e.created)",
    '"CREATED"',
    "items[1].at",
    "info.at",
    "(e._value->>'created')",
    "coalesce(created, NULL)",
    "(CASE WHEN e.id >= 0 THEN info['at'] END)",
    "(SELECT created)",
]
SCALARS = ["code", "(e.code)", "request.code", "list_value(code)[1]", "nullif(code, NULL)"]
AMOUNTS = ["amount", "(e.amount)", "request.amount", "quoted", "nullif(amount, NULL)"]
DAYS = ["us_day", "e.german_day", "request.day", "coalesce(short_day, NULL)"]
LESS = ["{0} < {1}", "{1} > {0}", "NOT {0} >= {1}", "is_less({0}, {1})", "({0} < {1}) IS TRUE"]


def make_range_questions(value, source, low, high):
    """The optimiser merges two bounds, turns them into a range join, and pushes a top-N's limit into the scan."""
    bounds = f"(VALUES ({low}, {high})) bounds(low, high)"
    steps = f"(VALUES (-1), ({low}), ({high})) steps(step)"
    return [
        [
            f"SELECT e.id FROM {source} WHERE {condition} ORDER BY 1"
            for condition in (
                f"{value} BETWEEN {low} AND {high}",
                f"{value} >= {low} AND {value} <= {high}",
                f"{high} >= {value} AND {low} <= {value} AND {value} > -1",
                f"{value} BETWEEN '{low}' AND '{high}'",
            )
        ],
        [
            f"SELECT e.id FROM {source} {rest} ORDER BY 1"
            for rest in (
                f"WHERE {value} BETWEEN {low} AND {high}",
                f"WHERE NOT {value} NOT BETWEEN {low} AND {high}",
                f"WHERE CASE WHEN {value} BETWEEN {low} AND {high} THEN true END",
                f"WHERE ({value}, e.id) BETWEEN ({low}, 0) AND ({high}, 99)",
                f"JOIN {bounds} ON {value} BETWEEN low AND high",
                f"WHERE EXISTS (FROM {bounds} WHERE {value} >= low AND {value} <= high)",
                f"GROUP BY e.id HAVING max({value}) BETWEEN {low} AND {high}",
            )
        ],
        [
            f"SELECT e.id, CASE WHEN {value} >= {high} THEN {high} WHEN {value} >= {low} THEN {low} ELSE -1 END "
            f"FROM {source} ORDER BY 1",
            f"SELECT id, step FROM (SELECT e.id, {value} AS v FROM {source}) ASOF JOIN {steps} ON v >= step ORDER BY 1",
            f"SELECT e.id, max(step) FROM {source} JOIN {steps} ON {value} >= step GROUP BY 1 ORDER BY 1",
        ],
        [
            f"SELECT e.id FROM {source} WHERE {value} > {low} AND {value} < {high} ORDER BY {value}, e.id LIMIT 3",
            f"SELECT e.id FROM {source} WHERE {value} > {low} AND {value} < {high} "
            f"QUALIFY row_number() OVER (ORDER BY {value}, e.id) <= 3 ORDER BY {value}, e.id",
        ],
    ]


def make_questions(random):
    """Each question is a list of spellings. In the reference, TIME is a time, and TEXT is the record's text."""
    minute = (START + timedelta(minutes=random.randrange(600))).strftime(random.choice(["%F %R", "%FT%TZ"]))
    bound = random.choice([f"'{minute}'", f"TIMESTAMPTZ '{minute}'"])
    number = random.randrange(1, 20)
    day = START + timedelta(days=random.randrange(400))
    return [
        [
            f"SELECT {spelling}::VARCHAR, count(*) FROM SOURCE GROUP BY ALL ORDER BY 1"
            for spelling in ("date_trunc('day', TIME)::DATE", "TIME::DATE", "date(TIME)", "TIME::TIMESTAMP::DATE")
        ],
        [
            f"SELECT count(*) FROM SOURCE WHERE {condition}"
            for condition in (f"TIME >= {bound}", f"TIME::TIMESTAMP >= {bound}", f"TRY_CAST(TIME AS TIMESTAMP) >= {bound}")
        ],
        [
            "SELECT count(DISTINCT CODE) FROM SOURCE",
            "SELECT count(*) FROM (SELECT DISTINCT CODE FROM SOURCE)",
            "SELECT count(*) FROM (SELECT CODE, count(*) FROM SOURCE GROUP BY 1)",
            "SELECT count(*) - 1 FROM (SELECT CODE AS c FROM SOURCE GROUP BY ROLLUP (c))",
            "SELECT count(*) FROM (SELECT CODE FROM SOURCE UNION SELECT code FROM events)",
            "SELECT count(*) FROM (SELECT 1 FROM SOURCE QUALIFY row_number() OVER (PARTITION BY CODE) = 1)",
        ],
        [
            f"SELECT count(DISTINCT NUMBER) FROM SOURCE WHERE NUMBER NOT IN (SELECT range FROM range({number}))",
            f"SELECT count(*) FROM (SELECT CODE FROM SOURCE EXCEPT FROM range({number}))",
            f"SELECT count(DISTINCT CODE) FROM SOURCE WHERE NOT EXISTS (FROM range({number}) WHERE range = CODE)",
        ],
        [
            f"SELECT {spelling} FROM SAMPLED"
            for spelling in (
                "sum(AMOUNT)",
                "sum(AMOUNT * 2) - sum(AMOUNT + 0)",
                "sum(coalesce(AMOUNT, 0))",
                "sum(CASE WHEN AMOUNT > -1 THEN AMOUNT ELSE 0 END)",
                "sum(AMOUNT::DECIMAL(18,2))",
            )
        ],
        [
            "SELECT median(AMOUNT) FROM SAMPLED",
            "SELECT quantile_cont(AMOUNT, 0.5) FROM SAMPLED",
            "SELECT percentile_cont(0.5) WITHIN GROUP (ORDER BY AMOUNT) FROM SAMPLED",
            "SELECT DISTINCT median(AMOUNT) OVER () FROM SAMPLED",
        ],
        [
            "SELECT quantile_disc(AMOUNT, 0.9) FROM SAMPLED",
            "SELECT percentile_disc(0.9) WITHIN GROUP (ORDER BY AMOUNT) FROM SAMPLED",
        ],
        ["SELECT e.id FROM SAMPLED ORDER BY AMOUNT DESC LIMIT 1", "SELECT arg_max(e.id, AMOUNT) FROM SAMPLED"],
        [
            f"SELECT e.id FROM SAMPLED WHERE {condition} ORDER BY 1"
            for condition in (
                f"DAY >= DATE '{day:%F}'",
                f"DAY >= '{day:%F}'",
                f"DAY::DATE >= '{day:%F}'",
                f"us_day >= '{day.month}/{day.day}/{day.year}'",
                f"date_diff('day', DATE '{day:%F}', DAY) >= 0",
            )
        ],
        ["SELECT e.id FROM SAMPLED ORDER BY DAY DESC LIMIT 1", "SELECT arg_max(e.id, DAY) FROM SAMPLED"],
        [f"SELECT e.id FROM SOURCE WHERE {less.format('TIME', bound)} ORDER BY 1" for less in LESS],
        [f"SELECT e.id, {less.format(bound, 'TIME')} AS late FROM SOURCE ORDER BY 1" for less in LESS],
        [f"SELECT count(*) FROM SOURCE WHERE {less.format('TIME', 'SHIPPED')}" for less in LESS],
        [
            f"SELECT count(*) FROM SOURCE WHERE {condition}"
            for condition in (
                f"TIME BETWEEN {bound} AND '2020-01-31 09:00'",
                f"NOT (TIME < {bound} OR TIME > '2020-01-31 09:00')",
            )
        ],
        [
            "SELECT TEXT FROM SOURCE ORDER BY TIME DESC LIMIT 1",
            "SELECT max(TEXT) FROM SOURCE",
            "SELECT TEXT AS t FROM SOURCE ORDER BY t DESC LIMIT 1",
            "SELECT TEXT FROM SOURCE ORDER BY ALL DESC LIMIT 1",
            "SELECT arg_max(TEXT, TIME) FROM SOURCE",
            "SELECT DISTINCT max(TEXT) OVER () FROM SOURCE",
            "SELECT first(TEXT ORDER BY TIME DESC) FROM SOURCE",
            "SELECT max(TEXT, 2)[1] FROM SOURCE",
        ],
        [
            "SELECT e.id % 3, arg_min(e.id, TIME) FROM SOURCE GROUP BY ALL ORDER BY 1",
            "SELECT DISTINCT ON (e.id % 3) e.id % 3, e.id FROM SOURCE ORDER BY 1, TIME",
            "SELECT e.id % 3, min_by(e.id, (TIME, e.id)) FROM SOURCE GROUP BY 1 ORDER BY 1",
            "SELECT e.id % 3, e.id FROM SOURCE QUALIFY rank() OVER (PARTITION BY e.id % 3 ORDER BY TIME) = 1 ORDER BY 1",
        ],
        [
            "SELECT date_trunc('hour', TIME)::VARCHAR, count(*) FROM SOURCE WHERE TEXT LIKE '%T%' GROUP BY ALL ORDER BY 1",
            "SELECT time_bucket(INTERVAL 1 HOUR, TIME)::VARCHAR AS h, count(*) FROM SOURCE WHERE contains(TEXT, 'T') "
            "GROUP BY h ORDER BY h",
        ],
        [
            "SELECT sum(epoch(SHIPPED - TIME))::BIGINT FROM SOURCE",
            "SELECT sum(date_diff('second', TIME, SHIPPED)) FROM SOURCE",
        ],
        [
            "SELECT count(*) FROM SOURCE WHERE TIME < SHIPPED",
            "SELECT count(*) FROM SOURCE WHERE least(TEXT, shipped) = TEXT",
        ],
        [
            f"SELECT e.id FROM SOURCE WHERE {condition} ORDER BY 1"
            for condition in (
                f"CODE = '{number}'",
                f"'{number}' = CODE",
                f"CODE IN ('{number}', 'none')",
                f"CODE LIKE '{number}'",
                f"CODE = {number}",
                f"lower(CODE) = '{number}'",
                f"CODE = concat({number}, left(e._key, 0))",
            )
        ],
        [f"SELECT e.id FROM SOURCE WHERE {less.format(number, 'NUMBER')} ORDER BY 1" for less in LESS],
        [
            f"SELECT e.id FROM SAMPLED WHERE {condition} ORDER BY 1"
            for condition in (
                f"NUMBER > {number}",
                f"NUMBER > ANY (SELECT range FROM range({number}, 30))",
                f"NUMBER > ALL (SELECT range FROM range({number + 1}))",
            )
        ],
        *make_range_questions("NUMBER", "SOURCE", number // 2, number + 1),
        *make_range_questions("AMOUNT", "SAMPLED", number * 9, number * 60),
        [
            f"SELECT e.id, count(*) OVER (ORDER BY AMOUNT {frame}) FROM SAMPLED ORDER BY 1"
            for frame in (f"RANGE {number * 9} PRECEDING", f"RANGE BETWEEN {number * 9} PRECEDING AND 0 FOLLOWING")
        ],
        [
            f"SELECT e.id FROM SOURCE WHERE {condition} ORDER BY 1"
            for condition in (
                f"TIME >= '{minute}'",
                f"(TIME, e.id) >= ('{minute}', 0)",
                f"('{minute}', -1) < (TIME, e.id)",
            )
        ],
        ["SELECT e.id FROM SOURCE ORDER BY NUMBER DESC, e.id LIMIT 1", "SELECT arg_max(e.id, (NUMBER, -e.id)) FROM SOURCE"],
        [
            "SELECT median(price) * 2 FROM SOURCE",
            "SELECT quantile_cont(price * 2, 0.5) FROM SOURCE",
            "SELECT 2 * percentile_cont(0.5) WITHIN GROUP (ORDER BY price) FROM SOURCE",
        ],
    ]


def fill(query, **words):
    for name, word in words.items():
        query = query.replace("TIMESTAMP", "timestamp").replace(name, word)
    return query


class Spellings(SqlTest):
    def make_rows(self, random):
        def spell(seconds):
            zone = timezone(timedelta(hours=random.choice([-7, 0, 0, 2, 9])))
            return (START + timedelta(seconds=seconds)).astimezone(zone).isoformat(random.choice("T "))

        rows = []
        for index, seconds in enumerate(random.sample(range(0, 36_000, 2), 40)):
            created, number = spell(seconds), [index % 20, str(index % 20), index % 20 + 0.4][index % 3]
            amount = f"{(index * 37 % 40) ** 2 * 0.75 + 0.1:.2f}"
            day = START + timedelta(days=index * 17 % 40 * 10)
            mixed, us_day = amount if index % 4 else float(amount), f"{day.month}/{day.day}/{day.year}"
            rows.append(
                {
                    "id": index,
                    "created": created,
                    "shipped": spell(random.randrange(1, 36_000, 2)),
                    "items": [{"at": created}],
                    "info": {"at": created},
                    "code": number,
                    "request": {"code": number, "amount": mixed, "day": f"{us_day} 12:00 AM"},
                    "amount": mixed,
                    "quoted": amount,
                    "day": f"{day:%F}",
                    "us_day": us_day,
                    "german_day": f"{day:%d.%m.%Y}",
                    "short_day": f"{day:%d/%m/%y}",
                    "price": (index * 2 + index // 20) / 100,
                }
            )
        return rows

    def test_all_spellings_give_the_answer_of_the_real_types(self):
        random = Random(os.environ.get("MOLDAU_SQL_SEED", ""))
        rows = self.make_rows(random)
        self.send("events", [{"key": "k", "value": json.dumps(row)} for row in rows])
        reference = plain_duckdb().execute("""
            CREATE TABLE typed (id BIGINT, spelled VARCHAR, shipped TIMESTAMPTZ, code VARCHAR, price DECIMAL(18,6),
                amount DECIMAL(18,6), day DATE)""")
        reference.executemany(
            "INSERT INTO typed VALUES (?, ?, ?, ?, ?, ?, ?)",
            [[str(row[name]) for name in ("id", "created", "shipped", "code", "price", "quoted", "day")] for row in rows],
        )
        cases = []
        for spellings in (one for _ in range(ROUNDS) for one in make_questions(random)):
            typed = fill(
                spellings[0],
                SOURCE="typed e",
                SAMPLED="typed e",
                AMOUNT="amount",
                DAY="day",
                TIME="spelled::timestamptz",
                TEXT="spelled",
                SHIPPED="shipped",
                CODE="code",
                NUMBER="code::DOUBLE",
            )
            answer = reference.execute(f"SELECT to_json(q) FROM ({typed}) q").fetchall()
            for spelling in random.sample(spellings, min(3, len(spellings))):
                time, scalar = random.choice(TIMES), random.choice(SCALARS)
                query = fill(
                    spelling,
                    SOURCE=random.choice(SOURCES),
                    # A table that the script creates has no sample.
                    SAMPLED=random.choice([source for source in SOURCES if source != "copied e"]),
                    AMOUNT=random.choice(AMOUNTS),
                    DAY=random.choice(DAYS),
                    TIME=time,
                    TEXT=time,
                    SHIPPED="e.shipped",
                    CODE=scalar,
                    NUMBER=scalar,
                )
                cases.append((f"WITH defined AS (FROM events) {query}", "\n".join(line for (line,) in answer)))
        script = DEFINITIONS + "".join(f"{query}; SELECT 0 AS done;\n" for query, _ in cases)
        process = self.start("--output", "json")
        out, err = process.communicate(script, timeout=600)
        *answers, _ = out.split('{"done":0}\n')
        self.assertFalse(process.returncode or err, f"{err}\n{cases[min(len(answers), len(cases) - 1)][0]}")
        for (query, expected), answer in zip(cases, answers, strict=True):
            with self.subTest(query):
                self.assertEqual(*([list(row.values()) for row in parse_lines(text)] for text in (answer, expected)))
