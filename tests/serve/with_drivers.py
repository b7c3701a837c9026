"""Runs Python with PostgreSQL's drivers, which it installs first."""

import os
import sys
from pathlib import Path

from testbed import install

REQUIREMENTS = Path(__file__).resolve().with_name("requirements.txt")
HOME = install.PEERS / "postgres-drivers"

if __name__ == "__main__":
    install.step("postgres-drivers", [REQUIREMENTS], lambda: install.make_environment(HOME, REQUIREMENTS))
    os.execv(HOME / "bin" / "python3", [HOME / "bin" / "python3", "-B", *sys.argv[1:]])
