"""Runs one pod as a kubelet would: its volumes, variables, init containers, command, probes and termination.

A container is a read-only chroot of the image's files, with its own mounts and processes, on the pod's network. Resource
limits and seccomp aren't applied.
"""

import base64
import http.client
import os
import re
import shlex
import signal
import socket
import subprocess
import threading
import time
from contextlib import suppress
from pathlib import Path

from testbed.waiting import wait_until

from .control_plane import API_HOST, API_PORT, ApiError, configure_network

DIE_WITH_PARENT = ["setpriv", "--pdeathsig=KILL"]


def expand(text, variables):
    """Kubernetes' rule: $(NAME) is a variable if that is defined, and $$ is $."""
    return re.sub(r"\$\$|\$\(([^)]*)\)", lambda found: "$" if found[0] == "$$" else variables.get(found[1], found[0]), text)


def port_number(container, port):
    return port if isinstance(port, int) else {one["name"]: one["containerPort"] for one in container["ports"]}[port]


def replace_file(path, content):
    new = path.parent.parent / f"{path.parent.name}.new"
    new.write_bytes(content)
    new.chmod(0o644)
    new.replace(path)


class Container:
    def __init__(self, pod, spec):
        self.pod, self.spec = pod, spec
        self.root = pod.folder / f"root-{spec['name']}"
        self.log = pod.folder / f"{spec['name']}.log"
        self.variables = {}
        for entry in spec.get("env", []):
            self.variables[entry["name"]] = self.value_of(entry)
        context = pod.spec["securityContext"]
        environment = {"PATH": "/usr/bin", "KUBERNETES_SERVICE_HOST": API_HOST,
                       "KUBERNETES_SERVICE_PORT": API_PORT, **self.variables}
        self.enter = ["chroot", self.root, "setpriv", f"--reuid={context['runAsUser']}", "--regid=1000",
                      f"--groups={context['fsGroup']}", "--no-new-privs", "--pdeathsig=keep", "env", "-i",
                      *(f"{name}={value}" for name, value in environment.items())]
        # The machine's /proc still shows the process by its id outside of the new namespace.
        script = [*self.prepare_root(), f"hostname {pod.name}", "read -r id _ </proc/self/stat; echo $id", 'exec "$@" >&2']
        command = [expand(word, self.variables) for word in spec["command"] + spec.get("args", [])]
        with self.log.open("a") as log:
            self.process = subprocess.Popen(
                [*DIE_WITH_PARENT, "nsenter", f"--net={pod.network}", "unshare", "--mount", "--uts", "--pid",
                 "--kill-child", "sh", "-ec", "\n".join(script), "sh", *self.enter, *command],
                stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=log)
        with self.process.stdout:
            self.pid = int(self.process.stdout.readline())

    def value_of(self, entry):
        match entry.get("valueFrom"):
            case None:
                return expand(entry.get("value", ""), self.variables)
            case {"fieldRef": {"fieldPath": path}}:
                return {"metadata.name": self.pod.name, "spec.nodeName": self.pod.spec["nodeName"],
                        "status.hostIP": API_HOST}[path]
            case {"configMapKeyRef": {"name": name, "key": key}}:
                return self.pod.read("configmaps", name)[key].decode()
        raise AssertionError(f"unsupported variable: {entry}")

    def prepare_root(self):
        """Returns the commands that mount it."""
        binds = [(self.pod.runner.hosts.parent, "/run/dns", True), (self.pod.folder / "shm", "/dev/shm", False),
                 *((self.pod.volumes[one["name"]], one["mountPath"], one.get("readOnly"))
                   for one in self.spec.get("volumeMounts", []))]
        # A copy for each container, because the chart's scripts test which mount points exist.
        subprocess.run(["cp", "--archive", "--link", self.pod.runner.image_root, self.root], check=True)
        for _, target, _ in binds:
            Path(f"{self.root}{target}").mkdir(parents=True, exist_ok=True)
        for name in ("etc/hosts", "etc/host.conf"):
            (self.root / name).unlink(missing_ok=True)
        (self.root / "etc/hosts").symlink_to("/run/dns/hosts")
        (self.root / "dev/fd").symlink_to("/proc/self/fd")
        for name, text in {"etc/host.conf": "multi on\n", "dev/null": "", "dev/urandom": ""}.items():
            (self.root / name).write_text(text)
        binds = [(self.root, "", True), ("/dev/null", "/dev/null", False), ("/dev/urandom", "/dev/urandom", False), *binds]
        return [*(shlex.join(["mount", "--bind", "-o", "ro" if is_read_only else "rw", str(source), f"{self.root}{target}"])
                  for source, target, is_read_only in binds), f"mount -t proc proc {self.root}/proc"]

    def command(self, words):
        """The command line that runs `words` in this container."""
        return ["nsenter", f"--target={self.pid}", "--mount", "--uts", "--pid", "--net", *self.enter, *words]

    def execute(self, words, text=""):
        return subprocess.run(self.command(words), input=text, capture_output=True, text=True, timeout=180)

    def passes(self, probe):
        if "exec" in probe:
            return self.execute(probe["exec"]["command"]).returncode == 0
        action = probe.get("httpGet") or probe["tcpSocket"]
        address = self.pod.address, port_number(self.spec, action["port"])
        try:
            with socket.create_connection(address, probe["timeoutSeconds"]) as connected:
                if "httpGet" not in probe:
                    return True
                connection = http.client.HTTPConnection(*address)
                connection.sock = connected
                connection.request("GET", action["path"])
                with connection.getresponse() as response:
                    return response.status < 400
        except (OSError, http.client.HTTPException):
            return False

    def stop(self, grace_seconds):
        if self.process.poll() is None:
            with suppress(ProcessLookupError):
                os.kill(self.pid, signal.SIGTERM)
        try:
            self.process.wait(grace_seconds)
        except subprocess.TimeoutExpired:
            self.process.kill()
        return self.process.wait()


class Pod(threading.Thread):
    """A container that ends unasked, or fails its liveness probe, isn't restarted: it is reported in `runner.faults`."""

    def __init__(self, runner, manifest, address):
        super().__init__(daemon=True)
        self.runner, self.api, self.address = runner, runner.api, address
        self.spec, metadata = manifest["spec"], manifest["metadata"]
        self.name, self.namespace, self.uid = metadata["name"], metadata["namespace"], metadata["uid"]
        self.labels = metadata.get("labels", {})
        self.base = f"/api/v1/namespaces/{self.namespace}"
        self.folder = runner.folder / f"{self.namespace}-{self.name}-{self.uid[:8]}"
        self.deleted = threading.Event()
        self.stale = threading.Event()
        self.volumes = {}
        self.container = None
        self.is_ready = self.has_ended = False

    def read(self, kind, name):
        data = self.api.call("GET", f"{self.base}/{kind}/{name}").get("data", {})
        return {key: base64.b64decode(value) if kind == "secrets" else value.encode() for key, value in data.items()}

    def files_of(self, source):
        match source:
            case {"projected": {"sources": sources}}:
                return {name: content for one in sources for name, content in self.files_of(one).items()}
            case {"serviceAccountToken": {"path": path}}:
                made = self.api.call("POST", f"{self.base}/serviceaccounts/{self.spec['serviceAccountName']}/token", {})
                return {path: made["status"]["token"].encode()}
            case {"secret": reference} | {"configMap": reference}:
                try:
                    data = self.read("secrets" if "secret" in source else "configmaps",
                                     reference.get("secretName") or reference["name"])
                except ApiError as error:
                    if error.status == 404 and reference.get("optional"):
                        return {}
                    raise
                return {one["path"]: data[one["key"]] for one in reference["items"]} if "items" in reference else data
            case {"emptyDir": _} | {"persistentVolumeClaim": _}:
                return {}
        raise AssertionError(f"unsupported volume: {source}")

    def make_volumes(self):
        (self.folder / "shm").mkdir(parents=True)
        (self.folder / "shm").chmod(0o1777)
        for volume in self.spec.get("volumes", []):
            folder = self.folder / f"volume-{volume['name']}"
            if claim := volume.get("persistentVolumeClaim"):
                folder = self.runner.folder / f"claim-{self.namespace}-{claim['claimName']}"
                # The root of a new ext4 volume has this folder.
                (folder / "lost+found").mkdir(0o700, parents=True, exist_ok=True)
            folder.mkdir(exist_ok=True)
            os.chown(folder, 0, self.spec["securityContext"]["fsGroup"])
            folder.chmod(0o2775)
            self.volumes[volume["name"]] = folder
        self.write_volumes()

    def write_volumes(self):
        self.stale.clear()
        for volume in self.spec.get("volumes", []):
            for name, content in self.files_of(volume).items():
                replace_file(self.volumes[volume["name"]] / name, content)

    def report(self, phase, is_ready=False):
        self.is_ready = is_ready
        self.runner.write_hosts()
        condition = {"type": "Ready", "status": str(is_ready), "lastTransitionTime": "2000-01-01T00:00:00Z"}
        self.change("PATCH", "/status", {"metadata": {"uid": self.uid},
                                         "status": {"phase": phase, "podIP": self.address, "conditions": [condition]}})

    def change(self, method, suffix, body):
        try:
            self.api.call(method, f"{self.base}/pods/{self.name}{suffix}", body)
        except ApiError as error:
            if error.status not in (404, 409):
                raise

    def run(self):
        with subprocess.Popen(["unshare", "--net", "sh", "-c", "echo; exec cat"], stdin=subprocess.PIPE,
                              stdout=subprocess.PIPE) as holder:
            try:
                holder.stdout.readline()
                self.network = f"/proc/{holder.pid}/ns/net"
                configure_network(f"link add v{holder.pid} type veth peer name eth0 netns {holder.pid}",
                                  f"link set v{holder.pid} master bridge0 up")
                configure_network("link set lo up", f"address add {self.address}/24 dev eth0", "link set eth0 up",
                                  namespace=self.network)
                with self.runner.starts:
                    self.make_volumes()
                self.report("Pending")
                succeeded = self.run_containers()
            except Exception as error:
                self.runner.faults.append(f"{self.name}: {error!r}")
                succeeded = False
            if self.container:
                self.container.stop(0)
        self.has_ended = True
        self.report("Succeeded" if succeeded else "Failed")
        self.deleted.wait()
        self.change("DELETE", "", {"gracePeriodSeconds": 0, "preconditions": {"uid": self.uid}})

    def run_containers(self):
        main, = self.spec["containers"]
        for spec in [*self.spec.get("initContainers", []), main]:
            self.container = Container(self, spec)
            if spec is main:
                self.report("Running")
            self.supervise()
            if self.deleted.is_set():
                self.report("Running" if spec is main else "Pending")
                status = self.container.stop(self.spec["terminationGracePeriodSeconds"])
                assert status in (0, 143), f"exit code {status} after SIGTERM"
                return status == 0
            status = self.container.process.returncode
            if self.spec["restartPolicy"] != "Never":
                assert status == 0 and spec is not main, f"{spec['name']} ended with {status}"
            elif status != 0:
                return False
        return True

    def supervise(self):
        """Returns when the container has ended or the pod is deleted. Until a probe succeeds, it is repeated early."""
        container, spec = self.container, self.container.spec
        due, failures = {"startupProbe": 0} if "startupProbe" in spec else {"livenessProbe": 0, "readinessProbe": 0}, 0
        while container.process.poll() is None and not self.deleted.wait(0.2):
            if self.stale.is_set():
                self.write_volumes()
            for kind in [kind for kind, when in due.items() if kind in spec and when <= time.monotonic()]:
                passed = container.passes(spec[kind])
                due[kind] = time.monotonic() + (spec[kind]["periodSeconds"] if passed or kind == "livenessProbe" else 0.5)
                if kind == "startupProbe" and passed:
                    due = {"livenessProbe": 0, "readinessProbe": 0}
                elif kind == "readinessProbe" and passed != self.is_ready:
                    self.report("Running", passed)
                elif kind == "livenessProbe":
                    failures = 0 if passed else failures + 1
                    assert failures < spec[kind]["failureThreshold"], "the liveness probe failed"

    def wait_until_running(self):
        wait_until(f"{self.name} runs", lambda: self.container and self.container.execute(["true"]).returncode == 0)
        return self

    @property
    def log(self):
        return "".join(path.read_text(errors="replace") for path in sorted(self.folder.glob("*.log")))
