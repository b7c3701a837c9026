"""Bare root file systems of other Linux systems, and commands inside them. Needs root."""

import shlex
import shutil
import subprocess
from pathlib import Path

from tools.compile.sysroot import apt_options

CACHE = Path.home() / ".cache" / "moldau" / "roots"
SECONDS = 900
PATH = "/usr/sbin:/usr/bin"
# The mounts belong to a namespace of their own, so they end with the command. The root is moved to that namespace's top,
# because a process in a plain chroot may not make a user namespace.
ENTER = """
root=$1; shift
mount -t proc proc "$root/proc" && mount --rbind /dev "$root/dev" && mount --rbind "$root" "$root" && cd "$root" &&
  mount --move . / && exec "$(command -v chroot)" . "$@"
"""


def output(*words):
    done = subprocess.run(words, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=SECONDS)
    if done.returncode != 0:
        raise AssertionError(f"{' '.join(map(str, words))}: exit code {done.returncode}\n{done.stdout}{done.stderr}")
    return done.stdout


def install_packages(*names):
    if subprocess.run(["dpkg", "--status", *names], capture_output=True).returncode != 0:
        output("apt-get", "update")
        output("apt-get", "install", "-y", "--no-install-recommends", *names)


def debian_mirror():
    targets = ("apt-get", "indextargets", "--format", "$(REPO_URI)", "Created-By: Packages", "Label: Debian")
    if not output(*targets):
        output("apt-get", "update")
    return output(*targets).split()[0]


def make_debian(release, root, with_apt=False):
    """Unpacks the essential packages of a release such as "trixie" into `root`."""
    name = f"{release}-apt" if with_apt else release
    archive = CACHE / f"{name}.tar"
    if not archive.exists():
        install_packages("mmdebstrap")
        CACHE.mkdir(parents=True, exist_ok=True)
        unfinished = CACHE / f"{name}.unfinished.tar"
        options = [f"--variant={'apt' if with_apt else 'essential'}", *(f"--aptopt={line}" for line in apt_options())]
        output("mmdebstrap", "--mode=root", "--dpkgopt=force-unsafe-io", *options, release,
               unfinished, f"deb {debian_mirror()} {release} main")
        unfinished.rename(archive)
    root.mkdir()
    output("tar", "--extract", "--exclude=./dev/*", "--file", archive, "--directory", root)
    if with_apt:
        for file in ("etc/hosts", "etc/resolv.conf"):
            shutil.copyfile(f"/{file}", root / file)


def make_glibc_only(sysroot, root):
    """Makes a system that has nothing but the shared libraries of this sysroot's glibc."""
    shutil.copytree(sysroot / "lib64", root / "lib64", ignore=lambda _, names: [one for one in names if ".so" not in one])
    for name in ("dev", "etc", "proc", "tmp"):
        (root / name).mkdir()
    (root / "etc/hosts").write_text("127.0.0.1 localhost\n")


def command_in(root, *words, shared=None):
    """The command that runs `words` in `root`. `shared` maps folders of the root to folders of this machine."""
    mounts = ""
    for inside, outside in (shared or {}).items():
        for folder in (outside, root / inside):
            folder.mkdir(parents=True, exist_ok=True)
        mounts += shlex.join(["mount", "--bind", str(outside), str(root / inside)]) + " || exit\n"
    return [shutil.which("unshare"), "--mount", "--propagation=private", "sh", "-c", mounts + ENTER, "sh", root,
            *map(str, words)]


def run_in(root, *words, environment=None):
    """Runs a command with `root` as its root, this machine's network, and no variables but `environment`."""
    return subprocess.run(command_in(root, *words), stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, timeout=SECONDS, env={"PATH": PATH, **(environment or {})})
