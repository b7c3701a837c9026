"""A view and a PostgreSQL table with the same rows. Each client must get the same from both."""

import os
import subprocess

from serve_cases import ServeTest
from testbed.servers.databases import PASSWORD, Postgres

# Each column has these values for the ids 1 to 3, and null for the id 4.
COLUMNS = {
    "flag": ("BOOLEAN", "true", "false", "true"),
    "small": ("SMALLINT", "0", "-32768", "7"),
    "medium": ("INTEGER", "0", "-2147483648", "7"),
    "uid": ("UUID", *(f"{first}0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11" for first in "0A7")),
    "whole": ("BIGINT", "0", "-9223372036854775807", "42"),
    "single": ("REAL", "1.5", "-1e10", "0.1"),
    "twice": ("FLOAT8", "0.1", "1e100", "-Infinity"),
    "amount": ("DECIMAL(22,2)", "0", "-12345678901234567890.12", "10000.5"),
    "words": ("TEXT", "", "it''s \"ž\" \\ {a}", "NULL"),
    "raw": ("BYTEA", "abc", "", "\\x00"),
    "day": ("DATE", "2026-01-31", "0001-01-01", "1999-12-31"),
    "clock": ("TIME", "00:00:00", "23:59:59.999999", "12:30:00.5"),
    "moment": ("TIMESTAMP", "2026-01-31 12:00:00", "1969-12-31 23:59:59.25", "2000-01-01 00:00:00"),
    "instant": ("TIMESTAMPTZ", "2026-07-01 12:00:00+02", "1950-01-01 00:00:00.000001+00", "2026-01-01 00:00:00+00"),
}
QUERY = (
    "SELECT id, "
    + ", ".join(
        "CASE id "
        + " ".join(f"WHEN {number} THEN '{text}'::{kind}" for number, text in enumerate(texts, 1))
        + f" END::{kind} AS {name}"
        for name, (kind, *texts) in COLUMNS.items()
    )
    + """, CASE id WHEN 1 THEN ARRAY[id, NULL] WHEN 2 THEN ARRAY[]::BIGINT[] END AS numbers,
    CASE id WHEN 1 THEN ARRAY['a b', '', 'null', 'x"y'] END AS texts FROM seeds GROUP BY id"""
)


def run_client(*command, **login):
    names = {"host": "PGHOST", "port": "PGPORT", "user": "PGUSER", "password": "PGPASSWORD", "dbname": "PGDATABASE"}
    done = subprocess.run(
        command,
        capture_output=True,
        encoding="utf-8",
        timeout=120,
        env=os.environ | {names[key]: str(text) for key, text in login.items()} | {"PGCLIENTENCODING": "UTF8"},
    )
    assert (done.returncode, done.stderr) == (0, ""), done.stderr
    return done.stdout


class ComparingTest(ServeTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.postgres = Postgres()
        cls.addClassCleanup(cls.postgres.remove)

    def compare(self, read):
        """`read` gets the keywords of a connection. Returns its result."""
        ours, theirs = (
            read(host="127.0.0.1", port=port, user="ada", password=PASSWORD, dbname="postgres")
            for port in (self.service.postgres_port, self.postgres.port)
        )
        self.assertEqual(ours, theirs)
        self.assertTrue(ours)
        return ours


class ReferenceTest(ComparingTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.postgres.run(
            "ALTER ROLE ada SET TimeZone = 'UTC'; CREATE TABLE seeds AS SELECT generate_series(1, 4)::BIGINT AS id; "
            f"CREATE TABLE kinds AS {QUERY};"
        )
        cls.produce("seeds", *({"id": number} for number in range(1, 5)))
        cls.create_view("kinds", QUERY)
