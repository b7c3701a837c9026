"""Hatchling's hook for `pip install`: builds build/release with `./dev`, and adds the results to the wheel."""

import os
import shutil
import subprocess
import sys
import sysconfig
import tempfile
from pathlib import Path
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface

ROOT = Path(__file__).resolve().parents[2]
BUILD = ROOT / "build" / "release"
MODULE = "moldau/_native.abi3.so"


def run(*words: object) -> None:
    # pip's isolation would hide the standard packages from the build's own Python tools.
    environment = {name: text for name, text in os.environ.items() if name not in ("PYTHONPATH", "PYTHONNOUSERSITE")}
    if subprocess.run([str(word) for word in words], env=environment | {"MOLDAU_APT": "no"}, check=False).returncode != 0:
        sys.exit("moldau can't be built; the cause is above")


def require_python_headers() -> None:
    """CMake takes the `python3` on the PATH. The module uses the stable interface, so it loads in any later Python."""
    code = "import sysconfig; print(sysconfig.get_path('include'), end='')"
    folder = subprocess.run(["python3", "-c", code], capture_output=True, text=True, check=True).stdout
    if not Path(folder, "Python.h").is_file():
        sys.exit(f"moldau needs Python's headers in {folder}. Install its development package, such as python3-dev")


class NativeBuild(BuildHookInterface[Any]):
    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        if version == "editable":
            sys.exit("moldau has no editable installation. Run ./dev build release python_binding, and put "
                     "build/release/python on the PYTHONPATH")
        require_python_headers()
        run(ROOT / "dev", "build", "release", "product", "sql_engine", "python_binding")
        self.tree = Path(tempfile.mkdtemp(prefix="moldau-wheel-"))
        run(ROOT / "dev", "install", self.tree)
        # moldau/__main__.py looks for the program in this folder. The C++ libraries and the manual stay out.
        files = {str(self.tree / part): f"moldau/_program/{part}" for part in ("bin", "lib/moldau", "libexec", "share/moldau")}
        build_data["force_include"] |= files | {str(BUILD / "python" / MODULE): MODULE}
        build_data["pure_python"] = False
        build_data["tag"] = "cp315-abi3-" + sysconfig.get_platform().replace("-", "_")

    def finalize(self, version: str, build_data: dict[str, Any], artifact_path: str) -> None:
        shutil.rmtree(self.tree)
