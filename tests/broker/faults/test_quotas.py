"""User and group disk quotas are named, and survived like a full disk.

Many kernels are built without quotas. So `Host` boots User-Mode Linux on this machine's files, with a disk of XFS, and
`Guest` runs inside it.
"""

import os
import shlex
import subprocess
import sys
import unittest
from pathlib import Path

import wire
from testbed.cases import FaultTest
from testbed.tool import run

OWNER = 1234
DISK = Path("/run/disk")
PASSED = "the guest's tests have passed"
INIT = """#!/bin/sh
export {environment} TMPDIR=/run
mount -t proc proc /proc && mount -t sysfs sysfs /sys && mount -t tmpfs tmpfs /run && mkdir {disk} &&
  mount -t xfs -o usrquota,grpquota /dev/ubda {disk} && ip link set lo up && cd {tests} &&
  {python} -B -m unittest test_quotas.Guest && echo "{passed}"
{python} -c 'import ctypes; ctypes.CDLL(None).reboot(0x4321FEDC)'
"""


class Host(FaultTest):
    def test_in_a_kernel_with_quotas(self):
        image, init = self.folder / "disk", self.folder / "init"
        with open(image, "wb") as file:
            file.truncate(1 << 30)
        subprocess.run(["mkfs.xfs", "-q", image], check=True)
        paths = {"PATH": os.environ["PATH"], "MOLDAU_BIN": os.path.abspath(os.environ["MOLDAU_BIN"]),
                 "PYTHONPATH": os.pathsep.join(map(os.path.abspath, os.environ["PYTHONPATH"].split(os.pathsep)))}
        init.write_text(INIT.format(environment=shlex.join(f"{name}={value}" for name, value in paths.items()), disk=DISK,
                                    tests=shlex.quote(str(Path(__file__).resolve().parent)), python=sys.executable,
                                    passed=PASSED))
        init.chmod(0o755)
        # The kernel ends its whole process group when it halts.
        done = subprocess.run(["linux.uml", "mem=512M", f"uml_dir={self.folder}", "root=/dev/root", "rootfstype=hostfs",
                               "ro", f"ubda={image}", f"init={init}", "con=null", "con0=null,fd:1", "quiet"],
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                              errors="replace", timeout=600, start_new_session=True, check=False)
        self.assertTrue(PASSED in done.stdout, done.stdout[-8000:])


class Guest(FaultTest):
    def set_quota(self, owner_flag, limit):
        subprocess.run(["xfs_quota", "-x", "-c", f"limit {owner_flag} {limit} {OWNER}", DISK], check=True)

    def start(self, owner_flag, limit):
        self.set_quota(owner_flag, limit)
        self.addCleanup(self.set_quota, owner_flag, "bhard=0 ihard=0")
        data = DISK / "data"
        self.addCleanup(subprocess.run, ["rm", "-r", data], check=True)
        self.broker = self.broker_on(self.folder, {"log.dirs": data})
        command = self.broker.command()
        # The capability lets it read the build and the configuration.
        self.broker.command = lambda: ["setpriv", f"--reuid={OWNER}", f"--regid={OWNER}", "--clear-groups",
                                       "--inh-caps=+dac_override", "--ambient-caps=+dac_override", *command]
        os.chmod(DISK, 0o777)
        self.broker.start()
        self.tool(self.broker, "topic", "create", "data", "-p", 1, "-c", "segment.ms=1")

    def health(self):
        return run("--output", "json", "cluster", "health", bootstrap=self.broker.bootstrap).json

    def check_survival(self, batches, quota, make_room):
        with wire.Client(self.broker.port) as client:
            acknowledged = next(n for n, batch in enumerate(batches) if client.produce("data", 0, batch)[0] != wire.NONE)
        self.until("the quota is named", lambda: self.broker.check_alive() or quota in str(self.health()["problems"]))
        self.assertIn(quota, self.broker.said())
        self.broker.restart(hard=True)
        make_room()
        self.until("the cluster is healthy", lambda: self.health()["healthy"])
        with wire.Client(self.broker.port) as client:
            self.assertEqual(client.produce("data", 0, wire.batch(wire.record(b"more"))), (wire.NONE, acknowledged))

    def test_a_users_bytes(self):
        self.start("-u", "bhard=32m")
        self.check_survival([wire.batch(wire.record(b"x" * 500_000))] * 100, f"user {OWNER} has a disk quota of 32 MiB",
                            lambda: self.set_quota("-u", "bhard=64m"))

    def test_a_groups_inodes(self):
        self.start("-g", "ihard=320")
        self.check_survival((wire.batch(wire.record(b"x"), timestamp_ms=10 * n) for n in range(100_000)),
                            f"group {OWNER} has a disk quota of 320 inodes", lambda: self.set_quota("-g", "ihard=1000"))


if __name__ == "__main__":
    unittest.main()
