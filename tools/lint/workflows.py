"""Checks the GitHub workflows with actionlint, as pinned in actionlint.txt."""

import subprocess
import sys
from pathlib import Path

from testbed import ROOT, install

PIN = Path(__file__).with_name("actionlint.txt")
HOME = install.PEERS / "actionlint"


def main() -> int:
    install.step("actionlint", [PIN], lambda: install.make_conda_environment(HOME, *PIN.read_text().split()))
    workflows = sorted((ROOT / ".github" / "workflows").glob("*.yml"))
    assert workflows, "there are no workflows"
    return subprocess.run([HOME / "bin" / "actionlint", "-verbose", *workflows], check=False).returncode


if __name__ == "__main__":
    sys.exit(main())
