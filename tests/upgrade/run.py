"""run.py MODULE ARGUMENT...: runs a module of this folder with the peers' Python, which has confluent-kafka."""

import os
import sys

from testbed import install

if __name__ == "__main__":
    install.ensure("python")
    os.execv(install.PYTHON, [install.PYTHON, "-B", "-m", f"tests.upgrade.{sys.argv[1]}", *sys.argv[2:]])
