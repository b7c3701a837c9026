"""Real Podman in namespaces and control groups of its own, with no route out. Needs root.

The machine's mounts, network and settings stay untouched, and closing a Podman ends all of its containers.
"""

import os
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import Self

from testbed.process import die_with_parent
from testbed.waiting import wait_until

from tests.platforms import roots

SECONDS = 300
# The limits stay below the machine's, because raising them needs CAP_SYS_RESOURCE.
CONTAINERS_CONF = """
[containers]
default_ulimits = ["nofile=4096:4096", "nproc=4096:4096"]
cgroupns = "private"
log_driver = "k8s-file"
pids_limit = 0
[engine]
runtime = "runc"
cgroup_manager = "cgroupfs"
events_logger = "file"
pull_policy = "never"
"""
# It gets the scratch folder, and then the names of the cgroup hierarchies of version 1.
SETUP = """
folder=$1; shift
mount -t sysfs -o ro sysfs /sys
if [ $# = 0 ]; then mount -t cgroup2 cgroup2 /sys/fs/cgroup; else mount -t tmpfs tmpfs /sys/fs/cgroup; fi
for name; do
  mkdir /sys/fs/cgroup/${name#name=}
  case $name in name=*) options=none,$name ;; *) options=$name ;; esac
  mount -t cgroup -o $options cgroup /sys/fs/cgroup/${name#name=}
done
for path in /run /dev/shm; do mount -t tmpfs tmpfs $path; done
for name in etc var; do
  mkdir -p $folder/$name/upper $folder/$name/work
  mount -t overlay -o lowerdir=/$name,upperdir=$folder/$name/upper,workdir=$folder/$name/work overlay /$name
done
mount --bind /proc/sys/net /proc/sys/net
mount --rbind /proc/sys /proc/sys
mount -o remount,bind,ro /proc/sys
mount --make-rshared /
ip link set lo up
cp $folder/containers.conf $folder/storage.conf /etc/containers
echo ready
exec catatonit -P
"""


def own_control_groups() -> Iterator[tuple[str, Path]]:
    """The hierarchies' names, with this process's group in each. The name of version 2 is empty."""
    lines = Path("/proc/self/cgroup").read_text().split()
    for _, name, own in (line.split(":", 2) for line in lines):
        if name or len(lines) == 1:
            yield name, Path("/sys/fs/cgroup", name.removeprefix("name="), own.lstrip("/"))


def remove_control_group(group: Path) -> None:
    def is_removed() -> bool:
        for folder, _, _ in os.walk(group, topdown=False):
            # It is busy until its last process has ended.
            with suppress(OSError):
                os.rmdir(folder)
        return not group.exists()
    wait_until(f"{group} is removed", is_removed)


class Podman(ExitStack):
    def start(self) -> Self:
        roots.install_packages("podman", "runc", "catatonit", "iproute2")
        self.folder = Path(self.enter_context(tempfile.TemporaryDirectory(prefix="moldau-podman-")))
        self.folder.chmod(0o755)
        (self.folder / "containers.conf").write_text(CONTAINERS_CONF)
        (self.folder / "storage.conf").write_text(
            f'[storage]\ndriver = "overlay"\ngraphroot = "{self.folder}/storage"\nrunroot = "/run/storage"\n')
        self.groups = {name: parent / self.folder.name for name, parent in own_control_groups()}
        for name, group in self.groups.items():
            group.mkdir()
            self.callback(remove_control_group, group)
            for file in ("cpuset.cpus", "cpuset.mems") if name == "cpuset" else ():
                (group / file).write_text((group.parent / file).read_text())
        self.holder = self.enter_context(subprocess.Popen(
            ["unshare", "--net", "--mount", "--pid", "--uts", "--ipc", "--cgroup", "--kill-child", "--mount-proc",
             "sh", "-ec", SETUP, "sh", self.folder, *filter(None, self.groups)],
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True, preexec_fn=self.join_groups))
        self.callback(self.holder.kill)
        assert self.holder.stdout is not None
        assert self.holder.stdout.readline() == "ready\n", "the namespaces can't be set up"
        return self

    def join_groups(self) -> None:
        die_with_parent()
        for group in self.groups.values():
            (group / "cgroup.procs").write_text("0")

    def try_run(self, *words: object) -> subprocess.CompletedProcess[str]:
        """Runs a command in the namespaces. Its errors are part of `stdout`."""
        namespaces = f"/proc/{self.holder.pid}/ns"
        enter = ["nsenter", f"--target={self.holder.pid}", "--net", "--mount", "--uts", "--ipc", "--cgroup",
                 f"--pid={namespaces}/pid_for_children"]
        return subprocess.run([*enter, *map(str, words)], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True, timeout=SECONDS, preexec_fn=self.join_groups,
                              env={"PATH": roots.PATH, "HOME": str(self.folder)}, check=False)

    def run(self, *words: object) -> str:
        done = self.try_run(*words)
        assert done.returncode == 0, f"{' '.join(map(str, words))}: exit code {done.returncode}\n{done.stdout}"
        return done.stdout
