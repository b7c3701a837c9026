"""Runs test_libraries.py and test_annotations.py in a virtual environment with pydantic and numpy."""

import subprocess
import sys
from pathlib import Path

from testbed import install

REQUIREMENTS = Path(__file__).resolve().with_name("requirements-libraries.txt")
HOME = install.PEERS / "streams-libraries"

if __name__ == "__main__":
    install.step(HOME.name, [REQUIREMENTS], lambda: install.make_environment(HOME, REQUIREMENTS))
    command = [HOME / "bin" / "python3", "-B", "-m", "unittest", "test_libraries", "test_annotations"]
    sys.exit(subprocess.run(command, cwd=REQUIREMENTS.parent, check=False).returncode)
