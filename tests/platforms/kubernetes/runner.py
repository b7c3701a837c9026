"""Stands in for the kubelets, DNS and kube-proxy: runs the scheduled pods, and resolves and forwards their Services."""

import itertools
import json
import select
import socket
import socketserver
import threading
from contextlib import ExitStack, suppress

from .control_plane import API_HOST
from .pods import Pod, port_number, replace_file


class Runner(ExitStack):
    """`outside_names` resolve to the address that all nodes share."""

    def __init__(self, api, folder, image_root, outside_names):
        super().__init__()
        self.api, self.folder, self.image_root, self.outside_names = api, folder, image_root, outside_names
        self.hosts = folder / "dns/hosts"
        self.hosts.parent.mkdir(parents=True)
        # Every pod that has run, by its uid.
        self.pods = {}
        self.services = {}
        self.node_ports = set()
        self.faults = []
        self.addresses = (f"192.0.2.{number}" for number in range(2, 255))
        self.volume_numbers = itertools.count()
        self.lock = threading.Lock()
        # A test holds this to keep new pods from starting.
        self.starts = threading.Lock()

    def start(self, zones):
        for number, zone in enumerate(zones):
            room = {"cpu": "64", "memory": "256Gi", "pods": "100"}
            labels = {"kubernetes.io/hostname": f"node-{number}", "topology.kubernetes.io/zone": zone}
            self.api.call("POST", "/api/v1/nodes", {"metadata": {"name": f"node-{number}", "labels": labels},
                                                    "status": {"capacity": room, "allocatable": room}})
        self.callback(self.stop_pods, None)
        for kind, handle in (("pods", self.on_pod), ("services", self.on_service), ("secrets", self.on_files),
                             ("configmaps", self.on_files), ("persistentvolumeclaims", self.on_claim)):
            path = f"/api/v1/{kind}?watch=true&resourceVersion=0&timeoutSeconds=86400"
            connection = self.api.send("GET", path, timeout=None)
            watcher = threading.Thread(target=self.watch, args=(connection.getresponse(), handle), daemon=True)
            watcher.start()
            self.callback(connection.close)
            self.callback(watcher.join)
            self.callback(connection.sock.shutdown, socket.SHUT_RDWR)
        return self

    def watch(self, response, handle):
        with suppress(OSError):
            for line in response:
                event = json.loads(line)
                try:
                    assert event["type"] != "ERROR", event
                    handle(event["type"], event["object"])
                except Exception as error:
                    self.faults.append(f"{handle.__name__}: {error!r}")

    def on_pod(self, change, manifest):
        uid = manifest["metadata"]["uid"]
        if uid not in self.pods and manifest["spec"].get("nodeName") and change != "DELETED":
            self.pods[uid] = Pod(self, manifest, next(self.addresses))
            self.pods[uid].start()
        if uid in self.pods and (change == "DELETED" or "deletionTimestamp" in manifest["metadata"]):
            self.pods[uid].deleted.set()

    def on_files(self, change, manifest):
        for pod in self.running(manifest["metadata"]["namespace"]):
            if change == "MODIFIED" and not manifest["metadata"]["name"].startswith("sh.helm."):
                pod.stale.set()

    def on_claim(self, change, manifest):
        """Gives the scheduler a volume to bind. Pods find their folder by the claim's name."""
        if change == "ADDED":
            self.api.call("POST", "/api/v1/persistentvolumes", {
                "metadata": {"name": f"volume-{next(self.volume_numbers)}"},
                "spec": {"capacity": manifest["spec"]["resources"]["requests"], "accessModes": ["ReadWriteOnce"],
                         "hostPath": {"path": str(self.folder)}}})

    def on_service(self, change, manifest):
        self.services.pop(manifest["metadata"]["uid"], None)
        if change != "DELETED":
            self.services[manifest["metadata"]["uid"]] = manifest
            for port in manifest["spec"].get("ports", []):
                if "nodePort" in port and port["nodePort"] not in self.node_ports:
                    self.open_node_port(port["nodePort"])
        self.write_hosts()

    def running(self, namespace):
        return [pod for pod in list(self.pods.values()) if pod.namespace == namespace and not pod.has_ended]

    def endpoints(self, service):
        selector = service["spec"].get("selector")
        return [pod for pod in self.running(service["metadata"]["namespace"])
                if selector and selector.items() <= pod.labels.items()
                and (pod.is_ready or service["spec"].get("publishNotReadyAddresses"))]

    def write_hosts(self):
        """A Service's name resolves to its pods, which works because the chart's Services keep the pods' ports."""
        with self.lock:
            lines = ["127.0.0.1 localhost", *(f"{API_HOST} {name}" for name in self.outside_names)]
            for service in list(self.services.values()):
                name = service["metadata"]["name"]
                domain = f"{name}.{service['metadata']['namespace']}.svc.cluster.local"
                for pod in self.endpoints(service):
                    for port in service["spec"].get("ports", []):
                        assert port_number(pod.spec["containers"][0], port["targetPort"]) == port["port"], service
                    lines.append(f"{pod.address} {domain}")
                    if service["spec"]["clusterIP"] == "None" and pod.spec.get("subdomain") == name:
                        lines.append(f"{pod.address} {pod.spec['hostname']}.{domain}")
            replace_file(self.hosts, "\n".join([*lines, ""]).encode())

    def open_node_port(self, number):
        def forward(client, *_):
            targets = [(pod.address, port_number(pod.spec["containers"][0], port["targetPort"]))
                       for service in list(self.services.values()) for port in service["spec"].get("ports", [])
                       if port.get("nodePort") == number for pod in self.endpoints(service)]
            with suppress(OSError, IndexError), socket.create_connection(targets[0]) as target:
                while True:
                    for source in select.select([client, target], [], [])[0]:
                        if not (data := source.recv(65536)):
                            return
                        (target if source is client else client).sendall(data)

        server = self.enter_context(socketserver.ThreadingTCPServer((API_HOST, number), forward))
        server.daemon_threads = True
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.callback(server.shutdown)
        self.node_ports.add(number)

    def stop_pods(self, namespace):
        """Stops the pods of a namespace, or all of them."""
        pods = [pod for pod in list(self.pods.values()) if namespace in (None, pod.namespace)]
        for pod in pods:
            pod.deleted.set()
        for pod in pods:
            pod.join()
