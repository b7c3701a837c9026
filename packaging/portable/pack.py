"""Packs a finished build, with the libraries that it needs, into an archive that runs wherever it is unpacked.

The archive of build/portable needs the glibc of its toolchain; that of any other build needs this machine's.
"""

import argparse
import json
import os
import platform
import re
import shutil
import sys
import tarfile
import tempfile
from pathlib import Path

import elf
from elf import PackError, Version
from origins import Conda, Debian, Origin

ROOT = Path(__file__).resolve().parents[2]
# The connectors load these with dlopen.
DATABASE_LIBRARIES = ("libmariadb.so.3", "libmongoc-1.0.so.0", "libpq.so.5", "libsqlite3.so.0")
PARQUET = "lib/moldau/connectors/parquet"
SQL = "lib/moldau/sql"
RUNTIME = "lib/moldau/runtime"
MARIADB_PLUGINS = ("caching_sha2_password.so", "client_ed25519.so", "dialog.so", "mysql_clear_password.so",
                   "sha256_password.so")
LICENCES_INTRODUCTION = """\
moldau's own licence is ../LICENSE. This archive also holds code and data of the packages below, as built by {origin},
which publishes their sources. Each package's folder here has its licence. The shared libraries in lib/ are separate
files, which you may replace; only the paths at which they look for other files were changed.
Apache Arrow's libraries are from its makers; their licence is in lib/moldau/connectors/parquet.
So is DuckDB's library; its licences are in lib/moldau/sql.
libstdc++ and libgcc_s are the compiler's; their licence is in lib/moldau/runtime.

"""


def read_cache(build: Path) -> dict[str, str]:
    cache = build / "CMakeCache.txt"
    if not cache.is_file():
        raise PackError(f"{build} isn't a build folder")
    return dict(re.findall(r"^(\w+):\w+=(.*)$", cache.read_text(), re.MULTILINE))


def install_product(build: Path, tree: Path) -> None:
    for component in ("program", "connect"):
        elf.run("cmake", "--install", build, "--prefix", tree, "--component", component, "--strip")
    # CMake skips the files that haven't been built.
    connectors = {path.parent.name for path in ROOT.glob("connectors/*/CMakeLists.txt")} - {"common", "parquet"}
    for name in ("bin/moldau", "libexec/moldau/moldau-demo", "libexec/moldau/shop-revenue", "share/man/man1/moldau.1",
                 "libexec/moldau/moldau-view", "lib/moldau/object_store.so", f"{SQL}/engine.so",
                 *([f"{PARQUET}/parquet.so"] if platform.machine() == "x86_64" else []),
                 *(f"lib/moldau/connectors/{name}.so" for name in sorted(connectors))):
        if not (tree / name).is_file():
            raise PackError(f"{build} isn't finished: it lacks {name}")
    # Arrow's, DuckDB's and the compiler's libraries join the others, where every file of the archive looks for them.
    for library in (*(tree / PARQUET).glob("lib*.so.*"), tree / SQL / "libduckdb.so", *(tree / RUNTIME).glob("lib*.so.*")):
        library.rename(tree / "lib" / library.name)


def elf_files(tree: Path) -> list[Path]:
    return sorted(path for path in tree.rglob("*") if elf.is_elf(path))


def bundle_libraries(tree: Path, origin: Origin) -> list[Path]:
    """Copies every library that the tree needs, directly or not, into lib/. Returns the originals."""
    originals = []
    pending = elf_files(tree)

    def copy(source: Path, folder: str, user: str) -> None:
        target = tree / folder / source.name
        if target.exists():
            return
        if not source.is_file():
            raise PackError(f"{user} needs {source.name}, which isn't in {source.parent}")
        target.parent.mkdir(exist_ok=True)
        original = source.resolve()
        shutil.copyfile(original, target)
        originals.append(original)
        pending.append(target)

    for name in DATABASE_LIBRARIES:
        copy(origin.libraries / name, "lib", "a connector")
    copy(origin.libraries / "libgssapi_krb5.so.2", "lib", "Kerberos logins")
    # apps/moldau/archive_environment.cpp names these two folders.
    for name in MARIADB_PLUGINS:
        copy(origin.mariadb_plugins / name, "lib/mariadb", "the SQL connector")
    for name in origin.openssl_modules:
        copy(origin.libraries / "ossl-modules" / name, "lib/ossl-modules", "reading old key stores")
    while pending:
        user = pending.pop()
        for name in elf.read_needs(user).libraries:
            copy(origin.libraries / name, "lib", user.name)
    return originals


def bundle_time_zones(tree: Path, origin: Origin) -> None:
    """For systems without their own."""
    shutil.copytree(origin.prefix / "share/zoneinfo", tree / "share/moldau/zoneinfo",
                    ignore=shutil.ignore_patterns("posix*", "right", "localtime", "*.list", "*.tab"))


def bundle_licences(tree: Path, origin: Origin, originals: list[Path]) -> None:
    folder = tree / "share/doc/moldau/licenses"
    index = LICENCES_INTRODUCTION.format(origin=origin.name)
    for name in sorted({*origin.owners(originals), *origin.compiled_in, "tzdata"}):
        package = origin.package(name)
        index += f"{name} {package.version}\n"
        for licence in package.licences:
            (folder / name).mkdir(parents=True, exist_ok=True)
            # Licences of a package's parts may share a file name.
            with (folder / name / licence.name).open("ab") as file:
                file.write(licence.read_bytes())
    (folder / "README").write_text(index)


def check_glibc(tree: Path, promised: Version) -> Version:
    """Returns the highest symbol version that the tree needs."""
    needs = {path: elf.read_needs(path).glibc for path in elf_files(tree)}
    too_new = [f"{path.relative_to(tree)} needs {elf.format_version(version)}"
               for path, version in needs.items() if version > promised]
    if too_new:
        raise PackError(f"the archive must run on glibc {elf.format_version(promised)}, but " + ", ".join(too_new))
    return max(needs.values())


def write_archive(tree: Path, archive: Path) -> None:
    def normalise(member: tarfile.TarInfo) -> tarfile.TarInfo:
        # A wheel can't hold links.
        assert member.isfile() or member.isdir(), member.name
        member.uid = member.gid = 0
        member.uname = member.gname = "root"
        member.mode = 0o755 if member.isdir() or member.mode & 0o100 else 0o644
        member.mtime = int(member.mtime)
        return member

    unfinished = tree.parent / archive.name
    with tarfile.open(unfinished, "w:gz", compresslevel=4) as output:
        output.add(tree, tree.name, filter=normalise)
    unfinished.replace(archive)


def pack(build: Path, output: Path, glibc: str | None) -> Path:
    cache = read_cache(build)
    toolchain = cache.get("MOLDAU_TOOLCHAIN")
    origin: Origin = Conda(Path(toolchain).resolve()) if toolchain else Debian()
    promised = elf.parse_version(glibc or cache.get("MOLDAU_GLIBC") or platform.libc_ver()[1])
    version, arch = cache["CMAKE_PROJECT_VERSION"], platform.machine()
    output.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=output, prefix=".pack-") as work:
        tree = Path(work) / f"moldau-{version}-linux-{arch}"
        install_product(build, tree)
        originals = bundle_libraries(tree, origin)
        needed = check_glibc(tree, promised)
        for path in elf_files(tree):
            if toolchain:
                elf.remove_prefix(path, origin.prefix)
            elf.set_library_folder(path, tree / "lib")
        for path in elf_files(tree):
            elf.check_resolves(path, tree)
        bundle_time_zones(tree, origin)
        bundle_licences(tree, origin, originals)
        description = {"version": version, "arch": arch, "glibc": elf.format_version(needed)}
        (tree / "share/moldau/platform.json").write_text(json.dumps(description) + "\n")
        archive = output / f"{tree.name}.tar.gz"
        write_archive(tree, archive)
    return archive


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--glibc", metavar="VERSION", help="refuse a build that needs a later glibc than this")
    parser.add_argument("build", type=Path, metavar="BUILD_FOLDER")
    parser.add_argument("output", type=Path, metavar="OUT_FOLDER")
    arguments = parser.parse_args()
    os.umask(0o022)
    try:
        print(pack(arguments.build.resolve(), arguments.output.resolve(), arguments.glibc))
    except PackError as error:
        print(f"pack.py: {error}", file=sys.stderr)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
