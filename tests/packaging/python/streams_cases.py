"""moldau.streams from the installed wheel. STREAMS_PYTHON may be newer than the Python that runs these cases."""

import os
import subprocess
from pathlib import Path

import moldau
from example_run import check_revenue
from moldau.__main__ import PROGRAM

PYTHON = os.environ["STREAMS_PYTHON"]
ENVIRONMENT = {**os.environ, "PYTHONPATH": str(Path(moldau.__file__).parents[1])}


def test_the_guides_example_runs(moldau_cluster):
    check_revenue([PYTHON, "revenue.py"], PROGRAM, moldau_cluster.bootstrap_servers, env=ENVIRONMENT)


def test_the_engine_and_python_keep_their_own_openssl():
    script = "import moldau.streams, ssl; print(open('/proc/self/maps').read())"
    maps = subprocess.check_output([PYTHON, "-c", script], text=True, env=ENVIRONMENT).split()
    ours = {Path(word).name for word in maps if "/moldau/" in word and ".so" in word}
    assert {"_native.abi3.so", "libssl-moldau.so.3"} <= ours
    assert all(name == "_native.abi3.so" or "-moldau.so" in name for name in ours)
