"""Runs an OCI image in a chroot with its own processes, mounts, host name and network, as an engine would.

All containers share one read-only root. It needs no cgroups, unlike the runc of tests/platforms/test_image_runc.py.
"""

import json
import os
import shlex
import signal
import subprocess
from contextlib import suppress

from testbed.network import Network
from testbed.process import die_with_parent
from testbed.waiting import wait_until

from tests.packaging.install.support import run

IMAGE_NAME = "docker.io/library/moldau:latest"


class Engine(Network):
    """`hosts` are the names that containers may have; all of them resolve everywhere."""

    def __init__(self, archive, folder, hosts):
        super().__init__(hosts)
        self.folder = folder
        (folder / "layout").mkdir()
        run("tar", "-xf", archive, "-C", folder / "layout")
        run("umoci", "unpack", "--image", f"{folder}/layout:{IMAGE_NAME}", folder / "bundle")
        self.root = folder / "bundle/rootfs"
        # The image's user, environment and command.
        self.settings = self.read_runtime_config()["process"]
        (self.root / "etc/hosts").write_text("".join(
            f"{address} {host}\n" for host, address in {"localhost": "127.0.0.1", **self.addresses}.items()))
        for name in ("null", "urandom"):
            (self.root / "dev" / name).touch()
        (self.root / "dev/shm").mkdir()
        (self.root / "dev/fd").symlink_to("/proc/self/fd")
        self.started = 0

    def read_runtime_config(self):
        return json.loads((self.folder / "bundle/config.json").read_text())

    def new_volume(self, name, path):
        """Owned like the image's folder `path`, as a new named volume is."""
        volume, like = self.folder / f"volume-{name}", (self.root / path.lstrip("/")).stat()
        volume.mkdir()
        os.chown(volume, like.st_uid, like.st_gid)
        volume.chmod(like.st_mode)
        return volume


class Container:
    """The image's command with `variables`, and with `volumes` as {path inside: folder}."""

    def __init__(self, engine, host, variables, volumes=None, user=None):
        engine.started += 1
        self.name, root, user = f"{host}-{engine.started}", str(engine.root), user or engine.settings["user"]
        self.enter = ["chroot", root, "setpriv", f"--reuid={user['uid']}", f"--regid={user['gid']}", "--clear-groups",
                      "--pdeathsig=keep", "env", "-i", *engine.settings["env"],
                      *(f"{name}={value}" for name, value in variables.items())]
        mounts = [["--bind", "-o", "ro", root, root], ["-t", "proc", "proc", f"{root}/proc"]]
        mounts += [["-t", "tmpfs", "tmpfs", root + path] for path in ("/dev/shm", "/tmp")]
        binds = {"/dev/null": "/dev/null", "/dev/urandom": "/dev/urandom", **(volumes or {})}
        mounts += [["--bind", "--mkdir", str(source), root + path] for path, source in binds.items()]
        # The machine's /proc still shows the process by its id outside of the new namespace.
        script = [*(shlex.join(["mount", *words]) for words in mounts), f"hostname {host}",
                  "read -r id _ </proc/self/stat; echo $id", 'exec "$@" >&2']
        self.log_file = engine.folder / f"{self.name}.log"
        with self.log_file.open("w") as log:
            self.process = subprocess.Popen(
                ["nsenter", f"--net={engine.network_of(host)}", "unshare", "--mount", "--uts", "--ipc", "--pid",
                 "--kill-child", "sh", "-ec", "\n".join(script), "sh", *self.enter, *engine.settings["args"]],
                stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=log, preexec_fn=die_with_parent)
        with self.process.stdout:
            line = self.process.stdout.readline()
        assert line, self.log
        self.pid = int(line)

    @property
    def log(self):
        return self.log_file.read_text()

    def command(self, *words):
        """The command line that runs `words` in this container."""
        return ["nsenter", f"--target={self.pid}", "--mount", "--uts", "--ipc", "--pid", "--net", *self.enter, *words]

    def try_shell(self, script, text=""):
        return subprocess.run(self.command("bash", "-eo", "pipefail", "-c", script), input=text,
                              capture_output=True, text=True, timeout=180)

    def shell(self, script, text=""):
        done = self.try_shell(script, text)
        assert done.returncode == 0, f"{script}: exit code {done.returncode}\n{done.stdout}{done.stderr}\n{self.log}"
        return done.stdout

    def wait_for_success(self, script):
        def succeeds():
            assert self.process.poll() is None, f"{self.name} has ended:\n{self.log}"
            return self.try_shell(script).returncode == 0
        wait_until(f"{script} succeeds", succeeds, interval=0.2, details=lambda: f"{self.try_shell(script)}\n{self.log}")

    def stop(self, number=signal.SIGTERM):
        """Sends the signal to process 1, and returns its exit code."""
        if self.process.poll() is None:
            with suppress(ProcessLookupError):
                os.kill(self.pid, number)
        return self.process.wait(180)
