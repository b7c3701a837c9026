"""A copy of the example connector, outside of the project, is built by another compiler and is a plug-in all the same.

    template_test.py SOURCE_FOLDER
"""

import ctypes
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path


class Library(ctypes.Structure):
    """The beginning of what a plug-in's one function gives: `moldau::connect::abi::library`."""

    _fields_ = [("abi_version", ctypes.c_uint32), ("plugin_count", ctypes.c_uint32)]


def main() -> None:
    source = Path(sys.argv[1])
    with tempfile.TemporaryDirectory() as folder:
        template = Path(folder) / "my_connector"
        shutil.copytree(source / "connectors" / "example", template, ignore=shutil.ignore_patterns("tests"))
        configure = ["cmake", "-S", template, "-B", template / "build", f"-DMOLDAU_INCLUDE={source / 'include'}"]
        subprocess.run([*configure, "-G", "Ninja", "-DCMAKE_CXX_COMPILER=g++"], check=True)
        subprocess.run(["cmake", "--build", template / "build"], check=True)
        plugin = ctypes.CDLL(str(template / "build" / "example.so"))
        plugin.moldau_connect_library.restype = ctypes.POINTER(Library)
        offered = plugin.moldau_connect_library().contents
        assert (offered.abi_version, offered.plugin_count) == (2, 1), offered


if __name__ == "__main__":
    main()
