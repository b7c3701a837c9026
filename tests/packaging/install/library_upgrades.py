"""Installs the libraries' packages with dpkg in a root of their own, over packages like those of the released commits."""

import os
import re
import subprocess

from support import run

# The number in the soname, and the version of the libmoldau-dev that held it. Earlier releases had no packages.
RELEASE_0_3, RELEASE_0_4 = (1, "0.1.0+git20261226.200354.4323cc81"), (2, "0.4.0+git20261229.133530.793025f8")
LIBRARIES = ("client", "schema", "streams", "testing")


class Root:
    """`packages` are today's files by their names."""

    def __init__(self, folder, packages):
        self.folder, self.packages, self.path = folder, packages, folder / "root"
        (self.path / "var/lib/dpkg/updates").mkdir(parents=True)
        (self.path / "var/lib/dpkg/status").touch()
        # The packages' scripts run outside of the root, and must leave this machine's cache of libraries alone.
        (folder / "bin").mkdir()
        (folder / "bin/ldconfig").symlink_to("/bin/true")
        # Only dependencies between our own packages count.
        depends = ",".join(run("dpkg-deb", "--field", package, "Depends") for package in packages.values())
        foreign = set(re.findall(r"(?:^|[,|]) *([\w.+-]+)", depends)) - set(packages)
        self.command = ["env", f"PATH={folder}/bin:{os.environ['PATH']}", "dpkg", f"--root={self.path}",
                        f"--log={folder}/dpkg.log", "--force-script-chrootless", "--force-not-root", "--force-bad-path",
                        "--force-unsafe-io", f"--ignore-depends={','.join(foreign)}"]

    def dpkg(self, action, *names):
        """For `--install` and `--unpack`, the names of today's packages stand for their files."""
        takes_files = action in ("--install", "--unpack")
        return run(*self.command, action, *(self.packages.get(name, name) if takes_files else name for name in names))

    def install_release(self, abi, version):
        """Returns a program that needs all of that release's libraries, which are empty here."""
        tree = self.folder / "released"
        libraries = tree / "usr/lib"
        libraries.mkdir(parents=True)
        for library in LIBRARIES:
            name = f"libmoldau_{library}.so"
            run("clang-19", "-shared", "-x", "c", "/dev/null", f"-Wl,-soname,{name}.{abi}",
                "-o", libraries / f"{name}.{abi}.0.0")
            (libraries / f"{name}.{abi}").symlink_to(f"{name}.{abi}.0.0")
            (libraries / name).symlink_to(f"{name}.{abi}")
        (tree / "usr/include/moldau").mkdir(parents=True)
        (tree / "usr/include/moldau/removed.hpp").touch()
        (tree / "DEBIAN").mkdir(mode=0o755)
        (tree / "DEBIAN/control").write_text(
            f"Package: libmoldau-dev\nVersion: {version}\nArchitecture: all\nMaintainer: none\nDescription: released\n")
        run("dpkg-deb", "--build", tree, self.folder / "released.deb")
        self.dpkg("--install", self.folder / "released.deb")
        program = self.folder / "program"
        run("clang-19", "-x", "c", "-", "-L", libraries, "-Wl,--no-as-needed", *(f"-lmoldau_{name}" for name in LIBRARIES),
            "-o", program, input="int main(void) { return 0; }")
        return program

    def loaded_by(self, program):
        """The names of our libraries that the program loads from this root. It must start."""
        environment = {"LD_LIBRARY_PATH": str(self.path / "usr/lib")}
        run(program, env=environment)
        listed = run(program, env=environment | {"LD_TRACE_LOADED_OBJECTS": "1"})
        return sorted(re.findall(rf"=> {re.escape(str(self.path))}/usr/lib/(libmoldau_\S+)", listed))

    def owner_of(self, path):
        return subprocess.run([*self.command, "--search", path], text=True, capture_output=True).stdout.partition(":")[0]

    def diversions(self):
        return run("dpkg-divert", f"--root={self.path}", "--list")
