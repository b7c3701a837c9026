"""Installs Python tools from PyPI, in pinned versions."""

import subprocess
import sys
import venv
from pathlib import Path


def install_pinned(requirements: Path, folder: Path) -> Path:
    """Makes `folder` a virtual environment with these packages, and returns its bin folder. The caller holds a lock."""
    stamp = folder / "installed.txt"
    wanted = f"{sys.implementation.cache_tag}\n{requirements.read_text()}"
    if not stamp.exists() or stamp.read_text() != wanted:
        venv.create(folder, with_pip=True, clear=True)
        subprocess.run([folder / "bin" / "python", "-m", "pip", "install", "-q", "--disable-pip-version-check",
                        "--no-compile", "-r", requirements], check=True)
        stamp.write_text(wanted)
    return folder / "bin"
