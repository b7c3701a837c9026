"""run.py CLASS...: runs these classes of test_upgrade.py with the peers' Python, which has confluent-kafka."""

import os
import sys

from testbed import install

if __name__ == "__main__":
    install.ensure("python")
    os.execv(install.PYTHON, [install.PYTHON, "-B", "-m", "tests.upgrade.test_upgrade", "-v", *sys.argv[1:]])
