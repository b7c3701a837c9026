"""moldau.streams from the installed wheel. SYSTEM_RUNTIME names the system's libstdc++ and libgcc_s."""

import os
import subprocess
import sys
from pathlib import Path

from example_run import check_revenue
from moldau.__main__ import PROGRAM


def test_the_guides_example_runs(moldau_cluster):
    check_revenue([sys.executable, "revenue.py"], PROGRAM, moldau_cluster.bootstrap_servers)


def test_the_example_runs_after_the_systems_libstdcxx_is_loaded(moldau_cluster):
    command = ["env", f"LD_PRELOAD={os.environ['SYSTEM_RUNTIME']}", sys.executable, "revenue.py"]
    check_revenue(command, PROGRAM, moldau_cluster.bootstrap_servers)


def test_the_engine_and_python_keep_their_own_openssl():
    script = "import moldau.streams, ssl; print(open('/proc/self/maps').read())"
    maps = subprocess.check_output([sys.executable, "-c", script], text=True).split()
    ours = {Path(word).name for word in maps if "/moldau/" in word and ".so" in word}
    assert {"_native.abi3.so", "libssl-moldau.so.3"} <= ours
    assert all(name == "_native.abi3.so" or "-moldau.so" in name for name in ours)
