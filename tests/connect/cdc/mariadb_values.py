"""Columns and values for the tests of MariaDB and MySQL, as SQL."""

import random
from collections.abc import Callable
from typing import Any, NamedTuple


class SpecialValue(NamedTuple):
    kind: str
    literal: str
    # With decimal.handling.mode=string and binary.handling.mode=hex.
    expected: Any
    # "mysql" or "mariadb" if only that server has the type.
    server: str = ""


SPECIAL_VALUES = [SpecialValue(*one) for one in (
    ("YEAR", "2155", 2155),
    ("INT UNSIGNED", "4294967295", 4294967295),
    ("INT", "-1", -1),
    ("INT(5) ZEROFILL", "42", 42),
    ("DECIMAL(6,2) ZEROFILL", "0.5", "0.50"),
    ("DECIMAL(65,30)", "-0.000000000000000000000000000001", "-0.000000000000000000000000000001"),
    ("FLOAT", "1.2345678", 1.2345678),
    ("FLOAT(7,2)", "1.5", 1.5),
    ("BIT(64)", "0x8000000000000001", 0x8000000000000001),
    ("TIME(2)", "'-00:00:00.01'", -10_000),
    ("TIME(6)", "'-01:02:03.5'", -3_723_500_000),
    ("DATE", "'0001-01-01'", -719_162),
    ("GEOMETRY", "NULL", None),
    ("CHAR(255)", "'ž '", "ž"),
    ("BINARY(3)", "0x0100", "010000"),
    ("VARCHAR(9) CHARACTER SET latin1", "0x8081e9", "€\x81é"),
    ("VARCHAR(9) CHARACTER SET cp1251", "'Жук?'", "Жук?"),
    ("VARCHAR(9) CHARACTER SET sjis", "'日本?'", "日本?"),
    ("CHAR(9) CHARACTER SET utf32", "'a🐎'", "a🐎"),
    ("ENUM('a,b', 'é') CHARACTER SET latin1", "'é'", "é"),
    ("SET('ž', 'b', 'c')", "'c,ž'", "ž,c"),
    ("INT AS (id * 0 + 7) VIRTUAL", "DEFAULT", 7),
    ("INT INVISIBLE", "5", 5),
    ("UUID", "'123e4567-e89b-12d3-a456-426655440000'", "123e4567-e89b-12d3-a456-426655440000", "mariadb"),
    ("UUID", "'123e4567-e89b-42d3-2456-426655440000'", "123e4567-e89b-42d3-2456-426655440000", "mariadb"),
    ("INET4", "'10.0.0.0'", "10.0.0.0", "mariadb"),
    ("INET6", "'2001:db8::'", "2001:db8::", "mariadb"),
    ("TEXT COMPRESSED", "REPEAT('ab', 500)", "ab" * 500, "mariadb"),
    ("VARCHAR(255) COMPRESSED CHARACTER SET latin1", "'short'", "short", "mariadb"),
    ("VARCHAR(9) COLLATE utf8mb4_uca1400_ai_ci", "'ž'", "ž", "mariadb"),
    # The server adds a hidden column for the hash.
    ("TEXT UNIQUE", "NULL", None, "mariadb"),
    ("JSON", """'{"b": [1, -70000, 2.5, 1e100, null, true, "ž\\\\n"], "a": {}, "big": 18446744073709551615}'""",
     '{"a": {}, "b": [1, -70000, 2.5, 1e100, null, true, "ž\\n"], "big": 18446744073709551615}', "mysql"),
    ("JSON", "JSON_ARRAY(1.50, DATE '2024-02-29', TIME '-01:02:03.5', TIMESTAMP '2024-02-29 01:02:03', x'00ff')",
     '[1.50, "2024-02-29", "-01:02:03.500000", "2024-02-29 01:02:03.000000", "base64:type15:AP8="]', "mysql"),
    ("JSON", "JSON_ARRAY(REPEAT('x', 70000), 70000, 3e0)", f'["{"x" * 70000}", 70000, 3.0]', "mysql"),
    ("VECTOR(2)", "STRING_TO_VECTOR('[1.5, -2]')", [1.5, -2.0], "mysql"),
    ("VARCHAR(9) CHARACTER SET latin2", "'ž'", "ž"),
)]


def random_columns(dice: random.Random, row_count: int, is_mysql: bool) -> list[tuple[str, list[str]]]:
    """Each column's type and its values, which begin with the type's limits and NULL."""
    columns: list[tuple[str, list[str]]] = []

    def add(kind: str, limits: tuple[object, ...], any_value: Callable[[], object]) -> None:
        values = [*map(str, limits), "NULL"]
        columns.append((kind, values + [str(any_value()) for _ in range(row_count - len(values))]))

    def add_integer(kind: str, least: int, most: int) -> None:
        add(kind, (least, most), lambda: dice.randint(least, most))

    def digits(count: int) -> str:
        return "".join(dice.choices("0019", k=count))

    def add_decimal(precision: int, scale: int) -> None:
        most = f"0{'9' * (precision - scale)}.{'9' * scale}"
        add(f"DECIMAL({precision},{scale})", (most, "-" + most, 0),
            lambda: f"{dice.choice('+-')}0{digits(dice.randint(0, precision - scale))}.{digits(scale)}")

    def clock(hours: int) -> str:
        return f"{dice.randint(0, hours)}:{dice.randint(0, 59)}:{dice.randint(0, 59)}.{digits(6)}"

    def day(first_year: int, last_year: int) -> str:
        return f"{dice.randint(first_year, last_year):04}-{dice.randint(1, 12)}-{dice.randint(1, 28)}"

    for name, bits in (("TINYINT", 8), ("SMALLINT", 16), ("MEDIUMINT", 24), ("INT", 32), ("BIGINT", 64)):
        add_integer(name, -2 ** (bits - 1), 2 ** (bits - 1) - 1)
        add_integer(name + " UNSIGNED", 0, 2 ** bits - 1)
    for bits in (1, 7, 8, 9, 63, 64):
        add_integer(f"BIT({bits})", 0, 2 ** bits - 1)
    for precision, scale in ((1, 0), (1, 1), (9, 0), (9, 9), (10, 1), (18, 9), (19, 4), (38, 17), (65, 0), (65, 30)):
        add_decimal(precision, scale)
    for kind in ("FLOAT", "DOUBLE", "FLOAT(12,3)", "DOUBLE(20,5)"):
        add(kind, ("3.4028234e38", "1e-45", "4.9e-324"), lambda: f"{dice.uniform(-1, 1)!r} * 1e{dice.randint(-9, 9)}")
    add("YEAR", (0, 1901, 2155), lambda: dice.randint(1901, 2155))
    add("DATE", ("'0000-00-00'", "'2024-00-05'", "'9999-12-31'"), lambda: f"'{day(1, 9999)}'")
    for scale in range(7):
        add(f"TIME({scale})", ("'-838:59:59'", "'838:59:59'"),
            lambda: f"'{dice.choice(('', '-'))}{clock(dice.choice((0, 837)))}'")
        add(f"DATETIME({scale})", ("'0000-00-00'", "'9999-12-31 23:59:59'"), lambda: f"'{day(1, 9998)} {clock(23)}'")
        add(f"TIMESTAMP({scale}) NULL", ("'0000-00-00'", "FROM_UNIXTIME(1)"), lambda: f"'{day(1971, 2037)} {clock(23)}'")
    for charset in "utf8mb4 utf8mb3 latin1 latin2 koi8r ucs2 utf16 utf16le utf32 gbk binary".split():
        for kind in ("CHAR(70)", "VARCHAR(70)", "TINYTEXT"):
            add(f"{kind} CHARACTER SET {charset}", ("''",),
                lambda: "'" + "".join(dice.choices("aZ 0?éžЖ日🐎", k=dice.randint(1, 20))) + "'")
    add("ENUM(" + ", ".join(f"'e{n}'" for n in range(300)) + ")", (1, 300, "'unknown'"), lambda: dice.randint(1, 300))
    add("SET(" + ", ".join(f"'s{n}'" for n in range(64)) + ")", (0, "'s63'"), lambda: dice.getrandbits(63))
    if is_mysql:
        add("JSON", ("'null'", "'\"x\"'"), lambda: f"JSON_ARRAY({dice.randint(-2 ** 40, 2 ** 40) >> dice.randint(0, 40)}, "
                                                   f"{dice.uniform(-1, 1)!r} * 1e{dice.randint(-20, 20)})")
    return columns
