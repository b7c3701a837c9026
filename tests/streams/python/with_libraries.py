"""Runs the tests that need pydantic or numpy in a virtual environment."""

import subprocess
import sys
from pathlib import Path

from testbed import install

REQUIREMENTS = Path(__file__).resolve().with_name("requirements-libraries.txt")
HOME = install.PEERS / "streams-libraries"

if __name__ == "__main__":
    install.step(HOME.name, [REQUIREMENTS], lambda: install.make_environment(HOME, REQUIREMENTS))
    command = [HOME / "bin" / "python3", "-B", "-m", "unittest", "test_libraries", "test_annotations", "test_avro_times"]
    sys.exit(subprocess.run(command, cwd=REQUIREMENTS.parent, check=False).returncode)
