#!/usr/bin/env python3
"""Runs franz-go's own tests of transactions and groups against Apache Kafka or moldau.

    suite.py kafka|moldau [PATTERN]

PATTERN selects tests as `go test -run` does. MOLDAU_BIN names the moldau binary, and KGO_TEST_RECORDS the number of
records in each of the pipeline tests. The test program and the logs stay in the peers' folder.
"""

import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

from testbed import install
from testbed.node import Node
from testbed.process import die_with_parent

HERE = Path(__file__).resolve().parent
WORK = install.PEERS / "franz"
PATTERN = "^(TestTxnEtl|TestGroupETL|TestGroupSimple|Test848RegexBrokerResolves|TestConsumeRegex)$"
OUTCOME = re.compile(r"--- (PASS|FAIL|SKIP): (\S+)")


def build():
    """Compiles the tests of the version that the interop tests use, and returns the program."""
    program = WORK / "kgo.test"
    if not program.exists():
        install.ensure("go")
        # A copy, since Go adds the tests' dependencies to go.sum.
        module = shutil.copytree(HERE.parent / "peers" / "go", WORK / "module", dirs_exist_ok=True)
        environment = dict(os.environ, GOFLAGS="-mod=mod -trimpath", GOTOOLCHAIN="local", CGO_ENABLED="0")
        install.run(install.go(), "test", "-c", "-vet=off", "-o", program,
                            "github.com/twmb/franz-go/pkg/kgo",
                            cwd=module, env=environment)
    return program


def run(kind, pattern):
    program = build()
    folder = WORK / f"run-{kind}"
    shutil.rmtree(folder, ignore_errors=True)
    broker = Node(kind, folder)
    try:
        broker.start()
        with open(folder / "tests.log", "wb") as log:
            done = subprocess.run([program, "-test.v", "-test.timeout=20m", f"-test.run={pattern}"], stdout=log, stderr=log,
                                  env={**os.environ, "KGO_SEEDS": broker.bootstrap, "KGO_TEST_RF": "1"}, cwd=folder,
                                  preexec_fn=die_with_parent)
        for outcome, name in OUTCOME.findall((folder / "tests.log").read_text(errors="replace")):
            print(name, outcome)
        print(f"{kind} stopped with {broker.stop()}; the logs are in {folder}")
        return done.returncode
    finally:
        broker.kill()


if __name__ == "__main__":
    if sys.argv[1:2] not in (["kafka"], ["moldau"]):
        sys.exit(__doc__)
    sys.exit(run(sys.argv[1], sys.argv[2] if len(sys.argv) > 2 else PATTERN))
