"""Runs Python with DuckDB and confluent-kafka's serializers, which it installs first."""

import os
import sys
from pathlib import Path

from testbed import install

REQUIREMENTS = Path(__file__).resolve().with_name("requirements.txt")
DUCKDB = install.PEERS / "duckdb-sql"

if __name__ == "__main__":
    install.ensure("serializers")
    install.step("duckdb-sql", [REQUIREMENTS], lambda: install.run(
        install.PYTHON, "-m", "pip", "install", "-q", "--no-deps", "--upgrade", "--target", DUCKDB, "-r", REQUIREMENTS))
    path = os.pathsep.join([str(DUCKDB), str(install.SERIALIZERS), os.environ["PYTHONPATH"]])
    os.execve(install.PYTHON, [install.PYTHON, *sys.argv[1:]], {**os.environ, "PYTHONPATH": path})
