"""Makes a wheel, installs it in a new virtual environment, and uses it there. Needs MOLDAU_BUILD or MOLDAU_ARCHIVE."""

import json
import os
import re
import shutil
import signal
import subprocess
import sys
import tarfile
import tempfile
import unittest
import zipfile
from pathlib import Path

from testbed import ROOT, install
from testbed.ports import free_ports
from testbed.probes import serves_clients
from testbed.readme import check_readme_example
from testbed.waiting import wait_until

from tests.packaging.install.support import system_runtime

HERE = Path(__file__).resolve().parent
REQUIREMENTS = HERE / "requirements.txt"
MAKE_WHEEL = ROOT / "packaging/python/make_wheel.py"


def output_of(*command, status=0, timeout=1200, **options):
    done = subprocess.run([str(word) for word in command], text=True, capture_output=True, timeout=timeout, **options)
    assert done.returncode == status, f"{command}: exit status {done.returncode}\n{done.stdout}{done.stderr}"
    return done.stdout if status == 0 else done.stdout + done.stderr


class InstalledWheel(unittest.TestCase):
    @classmethod
    def make_wheel(cls):
        """Returns the archive and the wheel."""
        archive = os.environ.get("MOLDAU_ARCHIVE") or output_of(
            sys.executable, "-B", ROOT / "packaging/portable/pack.py", os.environ["MOLDAU_BUILD"], cls.folder).strip()
        module = Path(os.environ.get("MOLDAU_BUILD", ROOT / "build/portable")) / "python/moldau/_native.abi3.so"
        wheel = output_of(sys.executable, "-B", MAKE_WHEEL, archive, cls.folder, "--module", module)
        return Path(archive), Path(wheel.strip())

    @classmethod
    def setUpClass(cls):
        cls.folder = Path(cls.enterClassContext(tempfile.TemporaryDirectory(prefix="wheel test-")))
        cls.archive, cls.wheel = cls.make_wheel()
        cls.bin = cls.folder / "venv/bin"
        cls.environment = {name: value for name, value in os.environ.items()
                           if not name.startswith(("PYTHON", "MOLDAU", "PYTEST")) and not name.lower().endswith("_proxy")}
        cls.environment["PATH"] = f"{cls.bin}:/usr/bin:/bin"
        output_of(sys.executable, "-m", "venv", cls.bin.parent, env=cls.environment)
        pip = [cls.bin / "python", "-m", "pip", "--disable-pip-version-check", "-q"]
        name = f"wheel-tests-{next((cls.bin.parent / 'lib').iterdir()).name}"
        downloads = install.PEERS / name
        install.step(name, [REQUIREMENTS],
                     lambda: install.run(*pip, "download", "-d", downloads, "-r", REQUIREMENTS))
        output_of(*pip, "install", "--no-index", cls.wheel, env=cls.environment)
        output_of(*pip, "install", "--no-index", "--no-compile", "--find-links", downloads, "-r", REQUIREMENTS,
                  env=cls.environment)

    def setUp(self):
        self.work = Path(self.enterContext(tempfile.TemporaryDirectory(dir=self.folder)))
        self.temporary = self.work / "temporary files"
        self.temporary.mkdir()
        self.options = {"cwd": self.work, "env": {**self.environment, "TMPDIR": str(self.temporary)}}

    def pytest(self, *arguments, status=0):
        output = output_of("pytest", "--strict-markers", "-W", "error", *arguments, status=status, **self.options)
        self.assertEqual(list(self.temporary.glob("moldau-*")), [])
        return output

    def run_cases(self, file, *arguments):
        shutil.copy(HERE / file, self.work)
        self.pytest(file, *arguments)

    def test_the_readme_loads_asks_processes_and_stores(self):
        check_readme_example(self.bin / "moldau")

    def test_tag_and_licences_come_from_the_archive(self):
        with tarfile.open(self.archive) as archive:
            platform = json.load(archive.extractfile(f"{self.archive.name[:-7]}/share/moldau/platform.json"))
        release = f"moldau-{platform['version']}"
        tag = f"cp315-abi3-manylinux_{platform['glibc'].replace('.', '_')}_{platform['arch']}"
        self.assertEqual(self.wheel.name, f"{release}-{tag}.whl")
        with zipfile.ZipFile(self.wheel) as wheel:
            self.assertIn(f"Tag: {tag}\n", wheel.read(f"{release}.dist-info/WHEEL").decode())
            for name in ("LICENSE", "NOTICE", "licenses/README"):
                self.assertIn(f"{release}.dist-info/licenses/{name}", wheel.namelist())
            self.assertIn("moldau/py.typed", wheel.namelist())

    def test_another_archive_is_refused(self):
        with tarfile.open(self.work / "other.tar.gz", "w:gz") as archive:
            archive.add(MAKE_WHEEL, "top/file")
        output = output_of(sys.executable, MAKE_WHEEL, "other.tar.gz", "out", status=1, cwd=self.work)
        self.assertIn("isn't a portable archive", output)

    def test_command_has_the_programs_exit_status(self):
        self.assertIn(self.wheel.name.split("-")[1], output_of("moldau", "--version", **self.options))
        self.assertIn("missing.properties", output_of("moldau", "start", "missing.properties", status=2, **self.options))

    def test_command_becomes_the_program_and_takes_its_signals(self):
        port, controller_port = free_ports(2)
        properties = (f"listeners=PLAINTEXT://127.0.0.1:{port},CONTROLLER://127.0.0.1:{controller_port}",
                      f"controller.quorum.bootstrap.servers=127.0.0.1:{controller_port}", "moldau.admin.port=-1")
        command = ["moldau", "start", *(f"--override={text}" for text in properties)]
        with subprocess.Popen(command, stdout=subprocess.DEVNULL, **self.options) as node:
            try:
                wait_until("the node serves", lambda: serves_clients(port))
                self.assertEqual(Path(f"/proc/{node.pid}/exe").resolve().parts[-3:], ("_program", "bin", "moldau"))
            finally:
                node.send_signal(signal.SIGTERM)
        self.assertEqual(node.returncode, 0)

    def test_examples_of_the_readme_and_the_guide_pass_under_xdist(self):
        text = (ROOT / "README.md").read_text() + (ROOT / "docs/guide/python.md").read_text()
        for number, example in enumerate(re.findall(r"^```python\n(.*?)^```$", text, re.DOTALL | re.MULTILINE)):
            if "def test_" in example and "moldau.streams" not in example:
                (self.work / f"test_example_{number}.py").write_text(example)
        self.assertIn(" 3 passed ", self.pytest("-n", "2"))

    def test_failed_test_shows_the_logs(self):
        (self.work / "test_failure.py").write_text("def test_failure(moldau_cluster):\n    assert False\n")
        self.assertRegex(self.pytest(status=1), r"Logs of moldau_cluster -+\nnode 1 \| ")

    def test_cluster(self):
        self.run_cases("cluster_cases.py")

    def test_streams(self):
        examples = ROOT / "docs/guide/streams/examples"
        for file in (examples / "revenue.py", examples / "test_revenue.py", ROOT / "tests/streams/python/example_run.py"):
            shutil.copy(file, self.work)
        self.pytest("test_revenue.py")
        self.options["env"]["SYSTEM_RUNTIME"] = " ".join(map(str, system_runtime()))
        self.run_cases("streams_cases.py")

    def test_lifetime(self):
        self.run_cases("lifetime_cases.py")
