"""Prepares the native module of `moldau.streams` for the wheel.

The loader keeps one library of each name in a process. Python and other packages bring their own OpenSSL and libstdc++,
in other versions. So the module gets copies of its libraries under names of its own.
"""

import runpy
import tempfile
import types
from collections.abc import Mapping
from pathlib import Path

# `packaging` is also the name of a package on PyPI, so this module can't be imported from the checkout's root.
elf = types.SimpleNamespace(**runpy.run_path(str(Path(__file__).resolve().parents[1] / "portable/elf.py")))

MODULE = "_native.abi3.so"
# moldau/streams/_tls.py looks for this folder.
LIBRARY_FOLDER = "_libraries"


def private_name(library: str) -> str:
    return library.replace(".so", "-moldau.so", 1)


def binding_files(module: Path, libraries: Mapping[str, bytes], glibc: str) -> dict[str, bytes]:
    """The module and the `libraries` that it needs, by their paths in the package. Raises ValueError."""
    with tempfile.TemporaryDirectory(prefix="moldau-binding-") as work:
        package = Path(work)
        folder = package / LIBRARY_FOLDER
        folder.mkdir()
        try:
            elf.run("strip", "--strip-unneeded", "-o", package / MODULE, module)
            if elf.read_needs(package / MODULE).glibc > elf.parse_version(glibc):
                raise ValueError(f"{module} needs a later glibc than the archive's {glibc}")
            pending = [package / MODULE]
            while pending:
                user = pending.pop()
                for name in elf.read_needs(user).libraries:
                    if name not in libraries:
                        raise ValueError(f"it lacks {name}, which {user.name} needs")
                    copy = folder / private_name(name)
                    elf.run("patchelf", "--replace-needed", name, copy.name, user)
                    if not copy.exists():
                        copy.write_bytes(libraries[name])
                        elf.run("patchelf", "--set-soname", copy.name, copy)
                        pending.append(copy)
                elf.set_library_folder(user, folder)
        except elf.PackError as error:
            raise ValueError(str(error)) from None
        return {str(path.relative_to(package)): path.read_bytes() for path in (package / MODULE, *sorted(folder.iterdir()))}
