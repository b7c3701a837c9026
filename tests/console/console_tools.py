#!/usr/bin/env python3
"""Installs Playwright and TypeScript beside the interop tests' peers. As a program, it type-checks the console's pages."""

import shutil
import site
import subprocess
import sys
from pathlib import Path

from testbed import install

HERE = Path(__file__).resolve().parent
PLAYWRIGHT: Path = install.PEERS / "playwright"
TYPESCRIPT: Path = install.PEERS / "typescript"


def install_playwright() -> None:
    """The wheel holds the driver. The browser is Debian's, so `playwright install` isn't needed."""
    shutil.rmtree(PLAYWRIGHT, ignore_errors=True)
    install.run(install.PYTHON, "-m", "pip", "install", "-q", "--no-deps", "--target", PLAYWRIGHT, "-r",
                HERE / "requirements.txt")


def install_typescript() -> None:
    TYPESCRIPT.mkdir(parents=True, exist_ok=True)
    shutil.copy(HERE / "package.json", TYPESCRIPT)
    install.npm_install(TYPESCRIPT)


install.STEPS |= {"playwright": (lambda: [HERE / "requirements.txt"], install_playwright),
                  "typescript": (lambda: [HERE / "package.json"], install_typescript)}
install.NEEDS |= {"playwright": ["python"]}


def make_playwright_importable() -> None:
    install.ensure("playwright")
    site.addsitedir(str(PLAYWRIGHT))


def check_types() -> int:
    install.ensure("typescript")
    compiler = TYPESCRIPT / "node_modules" / "typescript" / "bin" / "tsc"
    return subprocess.run([install.node(), compiler, "--project", HERE / "tsconfig.json"], check=False).returncode


if __name__ == "__main__":
    sys.exit(check_types())
