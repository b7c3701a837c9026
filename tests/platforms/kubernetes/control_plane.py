"""etcd, kube-apiserver, kube-controller-manager, kube-scheduler and helm from conda-forge.

While a ControlPlane is open, the calling thread and its children are in a new network namespace with no route out.
"""

import http.client
import json
import secrets
import shutil
import ssl
import subprocess
from contextlib import ExitStack
from pathlib import Path

from testbed import install
from testbed.certificates import Authority, openssl
from testbed.mounts import check_errno
from testbed.process import LIBC, Server
from testbed.waiting import wait_until

PINS = Path(__file__).with_name("conda.txt")
TOOLS = install.PEERS / "kubernetes"
CLONE_NEWNET = 0x40000000
API_HOST, API_PORT = "192.0.2.1", 6443
CONTROLLERS = ("statefulset,deployment,replicaset,job,disruption,serviceaccount,root-ca-cert-publisher,garbagecollector,"
               "persistentvolume-binder")


def install_tools():
    def create():
        if not shutil.which("micromamba"):
            raise SystemExit("micromamba is missing: Kubernetes and Helm are installed with it, from conda-forge")
        shutil.rmtree(TOOLS, ignore_errors=True)
        install.run("micromamba", "create", "-q", "-y", "-p", TOOLS, "--override-channels", "-c", "conda-forge",
                    *PINS.read_text().split())
    install.step("kubernetes", [PINS], create)


def configure_network(*commands, namespace=None):
    enter = ["nsenter", f"--net={namespace}"] if namespace else []
    subprocess.run([*enter, "ip", "-batch", "-"], input="\n".join(commands) + "\n", text=True, check=True)


class ApiError(Exception):
    def __init__(self, status, text):
        super().__init__(f"{status}: {text}")
        self.status = status


class ControlPlane(ExitStack):
    def __init__(self, folder):
        super().__init__()
        self.folder = folder
        self.token = secrets.token_hex()
        self.authority = Authority(folder / "pki")
        self.context = ssl.create_default_context(cafile=self.authority.certificate)
        self.kubeconfig = folder / "kubeconfig"

    def start(self):
        install_tools()
        original = self.enter_context(open("/proc/thread-self/ns/net"))
        check_errno(LIBC.unshare(CLONE_NEWNET))
        self.callback(lambda: check_errno(LIBC.setns(original.fileno(), CLONE_NEWNET)))
        configure_network("link set lo up", "link add bridge0 address 02:00:00:00:00:01 type bridge",
                          f"address add {API_HOST}/24 dev bridge0", "link set bridge0 up")
        self.write_credentials()
        self.run("etcd", f"--data-dir={self.folder}/etcd", "--listen-client-urls=http://127.0.0.1:2379",
                 "--advertise-client-urls=http://127.0.0.1:2379", "--listen-peer-urls=http://127.0.0.1:2380")
        self.run_api_server()
        common = (f"--kubeconfig={self.kubeconfig}", "--leader-elect=false", "--secure-port=0")
        self.run("kube-controller-manager", *common, f"--controllers={CONTROLLERS}", "--pvclaimbinder-sync-period=1s",
                 f"--root-ca-file={self.authority.certificate}")
        self.run("kube-scheduler", *common)
        return self

    def write_credentials(self):
        (self.folder / "tokens.csv").write_text(f"{self.token},tester,tester,system:masters\n")
        openssl("ecparam", "-name", "prime256v1", "-genkey", "-noout", "-out", self.folder / "accounts.key")
        cluster = {"server": f"https://{API_HOST}:{API_PORT}", "certificate-authority": str(self.authority.certificate)}
        self.kubeconfig.touch(0o600)
        self.kubeconfig.write_text(json.dumps({
            "apiVersion": "v1", "kind": "Config", "current-context": "test",
            "clusters": [{"name": "test", "cluster": cluster}], "users": [{"name": "test", "user": {"token": self.token}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}]}))

    def run_api_server(self):
        identity, key = self.authority.issue("api", hosts=f"IP:{API_HOST}"), self.folder / "accounts.key"
        server = self.run(
            "kube-apiserver", "--etcd-servers=http://127.0.0.1:2379", f"--bind-address={API_HOST}",
            f"--advertise-address={API_HOST}", f"--secure-port={API_PORT}", f"--tls-cert-file={identity.certificate}",
            f"--tls-private-key-file={identity.key}", f"--token-auth-file={self.folder}/tokens.csv",
            "--authorization-mode=RBAC", f"--service-account-issuer=https://{API_HOST}",
            f"--service-account-key-file={key}", f"--service-account-signing-key-file={key}",
            "--service-cluster-ip-range=198.51.100.0/24",
            # conda-forge's etcd is too old for the progress notifications that these need.
            "--feature-gates=SizeBasedListCostEstimate=false,WatchList=false",
            # No controller here would remove their taints and finalizers.
            "--disable-admission-plugins=TaintNodesByCondition,StorageObjectInUseProtection")

        def is_ready():
            server.check_alive()
            try:
                return self.call("GET", "/readyz") == "ok"
            except (OSError, ApiError):
                return False
        wait_until("the API server is ready", is_ready, interval=0.5, details=server.log_tail)

    def run(self, name, *options):
        server = Server(name, self.folder / f"{name}.log").spawn([TOOLS / "bin" / name, *options], env={}, cwd=self.folder)
        self.callback(server.kill)
        return server

    def send(self, method, path, body=None, timeout=120):
        connection = http.client.HTTPSConnection(API_HOST, API_PORT, context=self.context, timeout=timeout)
        kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
        try:
            connection.request(method, path, None if body is None else json.dumps(body),
                               {"Authorization": f"Bearer {self.token}", "Content-Type": kind})
        except OSError:
            connection.close()
            raise
        return connection

    def call(self, method, path, body=None):
        connection = self.send(method, path, body)
        try:
            response = connection.getresponse()
            text = response.read().decode()
        finally:
            connection.close()
        if response.status >= 300:
            raise ApiError(response.status, f"{method} {path}: {text}")
        return json.loads(text) if text.startswith("{") else text

    def helm(self, *words):
        return subprocess.run([TOOLS / "bin/helm", *words], text=True, capture_output=True, timeout=900,
                              env={"HOME": str(self.folder), "KUBECONFIG": str(self.kubeconfig)})
