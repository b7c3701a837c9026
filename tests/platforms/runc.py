"""Runs an OCI image with runc. All containers share one read-only root. Needs root."""

import json
import os
import signal
import subprocess
from contextlib import suppress

from testbed.network import Network
from testbed.process import die_with_parent
from testbed.waiting import wait_until

from tests.packaging.install.support import run
from tests.platforms.image import IMAGE_NAME

DATA = "/var/lib/kafka/data"


class Engine(Network):
    """`hosts` are the names that containers may have; all of them resolve everywhere."""

    def __init__(self, archive, folder, hosts):
        super().__init__(hosts)
        self.folder = folder
        (folder / "layout").mkdir()
        run("tar", "-xf", archive, "-C", folder / "layout")
        run("umoci", "unpack", "--image", f"{folder}/layout:{IMAGE_NAME}", folder / "bundle")
        self.root = folder / "bundle/rootfs"
        (self.root / "etc/hosts").write_text("".join(
            f"{address} {host}\n" for host, address in {"localhost": "127.0.0.1", **self.addresses}.items()))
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
    """The image's command with `variables` and no capabilities.

    `volumes` are {path inside: folder}, and `resources` are OCI's limits.
    """

    def __init__(self, engine, host, variables, volumes=None, user=None, resources=None):
        engine.started += 1
        self.name = f"moldau-test-{os.getpid()}-{host}-{engine.started}"
        self.runc = ["runc", "--root", engine.folder / "runc"]
        config = engine.read_runtime_config()
        config |= {"hostname": host, "root": {"path": str(engine.root), "readonly": True}}
        config["process"] |= {"terminal": False, "capabilities": {}, "user": user or config["process"]["user"]}
        config["process"]["env"] += [f"{name}={value}" for name, value in variables.items()]
        # umoci makes the image's VOLUME a tmpfs of root's. An engine gives it the owner of the image's folder.
        volumes = volumes or {}
        if DATA not in volumes:
            volumes = {**volumes, DATA: engine.new_volume(self.name, DATA)}
        config["mounts"] = [
            *(mount for mount in config["mounts"] if mount["destination"] not in volumes),
            {"destination": "/tmp", "type": "tmpfs", "source": "tmpfs", "options": ["mode=1777"]},
            *({"destination": path, "type": "bind", "source": str(source), "options": ["bind"]}
              for path, source in volumes.items())]
        network, = (one for one in config["linux"]["namespaces"] if one["type"] == "network")
        network["path"] = engine.network_of(host)
        config["linux"]["resources"] |= resources or {}

        bundle = engine.folder / self.name
        bundle.mkdir()
        (bundle / "config.json").write_text(json.dumps(config))
        self.log_file, pid_file = bundle / "log", bundle / "pid"
        engine.callback(subprocess.run, [*self.runc, "delete", "--force", self.name], check=True)
        with self.log_file.open("w") as log:
            self.process = subprocess.Popen([*self.runc, "run", "--bundle", bundle, "--pid-file", pid_file, self.name],
                                            stdin=subprocess.DEVNULL, stdout=log, stderr=log, preexec_fn=die_with_parent)
        wait_until("runc has started the container", lambda: pid_file.exists() or self.process.poll() is not None)
        assert pid_file.exists(), self.log
        self.pid = int(pid_file.read_text())

    @property
    def log(self):
        return self.log_file.read_text()

    def command(self, *words):
        """The command line that runs `words` in this container."""
        return [*self.runc, "exec", self.name, *words]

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
