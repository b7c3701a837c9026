"""The table that every writer writes, and the comparison of the rows that a reader gives."""

import csv
import datetime
import io
import json
from decimal import Decimal

# The first row has a whole price and a null, so a type that is inferred from it doesn't fit the second.
LINES = ['{"id":1,"name":"Müller","price":12,"day":"2024-02-29","seen":"2024-02-29T23:30:15.250Z","note":null}',
         '{"id":2,"name":"Ada","price":1234567.89,"day":"1969-12-31","seen":"2001-09-09T01:46:40Z","note":"a, b"}']
JSON_LINES = "".join(f"{line}\n" for line in LINES)


def parse_lines(text):
    """A last line without its end is still being written."""
    return [json.loads(line, parse_float=Decimal) for line in text.split("\n")[:-1] if line]


def as_time(value):
    assert not isinstance(value, int), f"the date or time {value} is a plain number"
    time = datetime.datetime.fromisoformat(str(value))
    return time if time.tzinfo else time.replace(tzinfo=datetime.UTC)


def meaning(rows):
    """A sink may repeat a row."""
    return sorted({(Decimal(row["id"]), row["name"], Decimal(str(row["price"])), as_time(row["day"]),
                    as_time(row["seen"]), row["note"]) for row in rows})


ROWS = parse_lines(JSON_LINES)
EXPECTED = meaning(ROWS)


def as_csv():
    text = io.StringIO()
    csv.writer(text).writerows([ROWS[0].keys(), *(row.values() for row in ROWS)])
    return text.getvalue()


def as_sql(timestamp_type):
    values = ", ".join(f"({key}, '{name}', {price}, '{day:%F}', '{seen:%F %T.%f}', {repr(note) if note else 'NULL'})"
                       for key, name, price, day, seen, note in EXPECTED)
    return (f"CREATE TABLE items (id INTEGER PRIMARY KEY, name TEXT, price DECIMAL(12,2), day DATE, seen {timestamp_type}, "
            f"note TEXT); INSERT INTO items VALUES {values};")
