"""`./dev up` and `./dev test` as an ordinary user, in a Debian 12 that has micromamba, but no Python, compiler or apt."""

import os
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

from testbed.waiting import wait_until

from tests.platforms import roots
from tests.platforms.test_debian13 import BUILD_SECONDS, CERTIFICATE_VARIABLES, DevUp, add_micromamba, copy_checkout

USER_ID = 1000
HOME = "home/user"
DEV = f"/{HOME}/moldau/dev"


def make_root(root):
    roots.make_debian("bookworm", root)
    for file in ("/etc/hosts", "/etc/resolv.conf"):
        shutil.copyfile(file, root / file[1:])
    shutil.copytree("/usr/share/zoneinfo", root / "usr/share/zoneinfo", dirs_exist_ok=True)
    add_micromamba(root)
    for name, line in (("passwd", f"user:x:{USER_ID}:{USER_ID}::/{HOME}:/bin/sh\n"), ("group", f"user:x:{USER_ID}:\n")):
        with (root / "etc" / name).open("a") as file:
            file.write(line)
    copy_checkout(root / HOME / "moldau")
    roots.output("git", "-C", root / HOME / "moldau", "init")
    roots.output("chown", "-R", f"{USER_ID}:{USER_ID}", root / HOME)


def as_user(root, *words):
    """The kernel ends everything with the first process of its namespace, which must keep its death signal."""
    cache = roots.CACHE / "without-root-cache"
    cache.mkdir(exist_ok=True)
    os.chown(cache, USER_ID, USER_ID)
    variables = {"PATH": roots.PATH, "HOME": f"/{HOME}", "MOLDAU_JOBS": os.environ.get("MOLDAU_JOBS", ""),
                 **CERTIFICATE_VARIABLES}
    return ["unshare", "--pid", "--kill-child", *roots.command_in(
        root, "setpriv", f"--reuid={USER_ID}", f"--regid={USER_ID}", "--clear-groups", "--pdeathsig=keep",
        "env", "-i", "-C", f"/{HOME}", *map("=".join, variables.items()), *words,
        shared={f"{HOME}/.cache": cache})]


class DevUpAsUser(DevUp):
    data_folder = f"/{HOME}/data"

    def launch(self):
        return self.spawn(as_user(self.root, DEV, "up", self.write_properties()))


class WithoutRoot(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.root = Path(cls.enterClassContext(tempfile.TemporaryDirectory())) / "root"
        make_root(cls.root)
        for name in ("bin/apt-get", "bin/sudo", "bin/python3", "bin/cc", "bin/ld", "include/stdio.h"):
            assert not (cls.root / "usr" / name).exists(), name

    def dev(self, *words, stdin=""):
        done = subprocess.run(as_user(self.root, DEV, *words), input=stdin, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True, timeout=BUILD_SECONDS, check=False)
        self.assertEqual(done.returncode, 0, done.stdout)
        return done.stdout

    def test_the_broker_starts_and_the_whole_product_takes_over(self):
        up = DevUpAsUser(self.root)
        self.addCleanup(up.kill)
        up.start()
        moldau = ("moldau", "-b", f"127.0.0.1:{up.port}")
        self.dev(*moldau, "produce", "early", "-z", "zstd", stdin='{"amount": 21}\n')
        wait_until("the optimised broker is ready", up.has_switched, BUILD_SECONDS)
        self.assertIn("21000021", self.dev(*moldau, "sql", "SELECT 1000001 * amount FROM early"))
        self.assertIn("The totals agree", self.dev("moldau", "demo", "--seconds", 10))

    def test_the_tests_pass_and_those_that_are_left_out_are_named(self):
        self.assertRegex(self.dev("test"),
                         r"\d\d\d passed, 0 failed.*\nThese tests are left out(.*\n)+  test_databases.txt: ")
