"""The wheel of `./dev package wheel`. MOLDAU_ARCHIVE names a portable archive that is built already."""

import os
import re
from pathlib import Path

from testbed import ROOT, install

from tests.packaging.python import test_installed_wheel as installed
from tests.packaging.python.test_installed_wheel import output_of


class PortableWheel(installed.InstalledWheel):
    @classmethod
    def make_wheel(cls):
        if os.environ.get("MOLDAU_ARCHIVE"):
            return super().make_wheel()
        *_, archive, wheel = output_of(ROOT / "dev", "package", "wheel", timeout=None).splitlines()
        return Path(archive), Path(wheel)

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        install.run(cls.bin / "python", "-m", "pip", "install", "-q", "--no-compile", "-r",
                    installed.HERE / "requirements-checkers.txt", env={**os.environ, "PYTHONPATH": ""})

    def test_tag_names_the_highest_glibc_version_that_auditwheel_finds(self):
        """Its own verdict may be later: it takes a bundled libstdc++ for the system's unless the file is renamed."""
        report = output_of("auditwheel", "show", self.wheel, **self.options)
        highest = max(int(minor) for minor in re.findall(r"'GLIBC_2\.(\d+)", report))
        self.assertIn(f"manylinux_2_{highest}_", self.wheel.name)
        self.assertLessEqual(highest, 28)

    def test_only_glibc_comes_from_the_system(self):
        program, = self.bin.parent.glob("lib/python*/site-packages/moldau/_program")
        files = [program / "bin/moldau", *program.glob("libexec/moldau/*"), *program.glob("lib/**/*.so*")]
        found = re.findall(r"(\S+) => (.*)", output_of("ldd", *files, **self.options))
        outside = {name.partition(".")[0] for name, path in found if not path.startswith(str(program))}
        self.assertIn("libc", outside)
        self.assertLessEqual(outside, {"libc", "libdl", "libm", "libpthread", "libresolv", "librt", "libutil"})

    def test_record_matches_the_files(self):
        self.assertIn("OK", output_of("wheel", "unpack", self.wheel, **self.options))

    def test_types_are_strict_and_reach_users(self):
        output_of("mypy", "--strict", "-p", "moldau", **self.options)
        (self.work / "user.py").write_text("import moldau\nport: str = moldau.Cluster().nodes[0].port\n")
        self.assertIn('expression has type "int"', output_of("mypy", "--strict", "user.py", status=1, **self.options))
        (self.work / "flow.py").write_text("import dataclasses, moldau.streams as ms\n"
                                           "@dataclasses.dataclass\nclass Order:\n    shop: str\n"
                                           "ms.Builder().stream('in', value=Order).map_values(lambda order: order.shoq)\n")
        self.assertIn('"Order" has no attribute "shoq"',
                      output_of("mypy", "--strict", "flow.py", status=1, **self.options))
