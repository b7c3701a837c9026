"""Helpers of the tests of the installed product."""

import json
import os
import platform
import re
import socket
import subprocess
from pathlib import Path


def run(*words, **how):
    """The output of a command that must succeed."""
    done = subprocess.run([str(word) for word in words], text=True, capture_output=True, timeout=1200, **how)
    if done.returncode != 0:
        raise AssertionError(f"{' '.join(map(str, words))}: exit code {done.returncode}\n{done.stdout}{done.stderr}")
    return done.stdout


def runtime_folders(file, **variables):
    """The folders from which the loader takes libstdc++ and libgcc_s for this program or library."""
    environment = {name: text for name, text in os.environ.items() if name != "LD_LIBRARY_PATH"} | variables
    found = re.findall(r"lib(?:stdc\+\+|gcc_s)\.so\.\d => (.+) \(0x", run("ldd", file, env=environment))
    assert len(found) == 2, found
    return {Path(path).resolve().parent for path in found}


def system_runtime():
    """Debian's own libstdc++ and libgcc_s, even where a newer GCC has taken over their names."""
    files = map(Path, run("dpkg-query", "--listfiles", "libstdc++6", "libgcc-s1").splitlines())
    return [path for path in files if re.fullmatch(r"libstdc\+\+\.so\.6\.[\d.]+|libgcc_s\.so\.1", path.name)]


def read_yaml(path):
    # python3-yaml belongs to Debian's Python, which may not be the one that runs the tests.
    return json.loads(run("/usr/bin/python3", "-c", "import json, sys, yaml; print(json.dumps(yaml.safe_load(sys.stdin)))",
                          input=path.read_text()))


def check_parquet(moldau, folder):
    """The Iceberg sink asks its catalog only once it has loaded the Parquet plug-in."""
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        address = f"127.0.0.1:{closed.getsockname()[1]}"
        (folder / "iceberg.json").write_text(json.dumps({
            "name": "lake", "connector.class": "org.apache.iceberg.connect.IcebergSinkConnector", "topics": "a",
            "iceberg.tables": "a.b", "iceberg.catalog.uri": f"http://{address}"}))
        done = subprocess.run([moldau, "connect", "check", folder / "iceberg.json"], text=True, capture_output=True,
                              timeout=600)
    if (address if platform.machine() == "x86_64" else "needs x86-64") not in done.stderr:
        raise AssertionError(done.stderr)


def check_sql(prefix):
    """The engine loads, and its licences are there."""
    answer = run(prefix / "bin/moldau", "sql", "--output", "csv", "SELECT sum(range) AS total FROM range(10)")
    if answer != "total\n45\n" or "third_party/zstd" not in (prefix / "lib/moldau/sql/duckdb-LICENSES.txt").read_text():
        raise AssertionError(answer)
