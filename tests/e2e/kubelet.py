"""A stand-in for the scheduler, the kubelet and the cluster's DNS. It runs the pods of one
namespace as their specs say: command, environment, volumes, probes, hooks and restart policy."""

import base64
import http.client
import itertools
import pathlib
import re
import shutil
import signal
import subprocess
import tempfile
import threading
import time
import traceback

from container import Container
from control_plane import API_PORT
from hosts import Host

MACHINE = "machine"
ZONE_LABEL = "topology.kubernetes.io/zone"
TICK = 0.2
_host_numbers = itertools.cycle(range(1, 250))  # so that each pod gets a new address


class NotYet(Exception):
    """An object that the pod refers to does not exist."""


class Probe:
    def __init__(self, container, kind, address):
        self.spec, self.address = container.get(kind), address
        self.ports = {port["name"]: port["containerPort"] for port in container.get("ports", [])}
        self.passes = self.spec is None
        self.failures = 0
        self.due = 0

    def has_failed(self):
        return self.spec is not None and self.failures >= self.spec["failureThreshold"]

    def run_if_due(self):
        if self.spec is None or time.monotonic() < self.due:
            return
        self.due = time.monotonic() + self.spec["periodSeconds"]
        get = self.spec["httpGet"]
        connection = http.client.HTTPConnection(self.address, self.ports[get["port"]],
                                                timeout=self.spec["timeoutSeconds"])
        try:
            connection.request("GET", get["path"])
            passed = connection.getresponse().status == 200
        except (OSError, http.client.HTTPException):
            passed = False
        connection.close()
        self.failures = 0 if passed else self.failures + 1
        self.passes = passed or (self.passes and not self.has_failed())


class PodContainer:
    def __init__(self, pod, spec):
        self.spec = spec
        env = pod.environment(spec)
        mounts = [(pod.volumes[mount["name"]], mount["mountPath"], mount.get("readOnly", False))
                  for mount in spec["volumeMounts"]]
        names = [pod.name]
        if subdomain := pod.spec.get("subdomain"):
            names.insert(0, f"{pod.name}.{subdomain}.{pod.kubelet.domain}")
        command = [expand(word, env) for word in spec["command"] + spec.get("args", [])]
        self.container = Container(pod.host, command, names=names, env=env, mounts=mounts,
                                   log=pod.kubelet.log_path(pod.name),
                                   program=pod.kubelet.programs.get(spec["image"]),
                                   user=pod.spec["securityContext"]["runAsUser"])
        self.startup, self.liveness, self.readiness = (
            Probe(spec, kind, pod.host.address)
            for kind in ("startupProbe", "livenessProbe", "readinessProbe"))
        self.hook = None
        self.signaled = False

    def run_probes(self):
        for probe in (self.liveness, self.readiness) if self.startup.passes else (self.startup,):
            probe.run_if_due()
            assert probe is self.readiness or not probe.has_failed(), "a probe asks for a restart"

    def is_ready(self):
        return self.container.is_running() and self.startup.passes and self.readiness.passes

    def continue_stopping(self):
        """First the preStop hook, and then SIGTERM."""
        if self.hook is None and "lifecycle" in self.spec and self.container.is_running():
            command = self.spec["lifecycle"]["preStop"]["exec"]["command"]
            self.hook = subprocess.Popen(self.container.exec_command(command),
                                         stdin=subprocess.DEVNULL)
        if not self.signaled and (self.hook is None or self.hook.poll() is not None):
            self.container.signal(signal.SIGTERM)
            self.signaled = True

    def kill(self):
        self.container.kill()
        if self.hook:
            self.hook.wait()


def expand(text, env):
    return re.sub(r"\$\((\w+)\)", lambda found: env.get(found[1], found[0]), text)


class Pod(threading.Thread):
    def __init__(self, kubelet, manifest):
        super().__init__(daemon=True)
        self.kubelet, self.spec = kubelet, manifest["spec"]
        self.name, self.uid = manifest["metadata"]["name"], manifest["metadata"]["uid"]
        self.zone = kubelet.zones.get(self.name, "")
        self.machine = f"{MACHINE}-{self.zone}" if self.zone else MACHINE
        self.host = None
        self.volumes, self.containers, self.status = {}, {}, {}
        self.ready = False
        self.restarts = 0
        self.terminating = False
        self.killed = threading.Event()

    def call(self, method, subresource, body):
        """The pod may be gone, or be replaced by one with the same name."""
        self.kubelet.plane.request(method, f"{self.kubelet.path}/pods/{self.name}{subresource}",
                                   body)

    def run(self):
        try:
            self.kubelet.plane.request("POST", "/api/v1/nodes", {"metadata": {
                "name": self.machine, "labels": {ZONE_LABEL: self.zone} if self.zone else {}}})
            self.call("POST", "/binding", {"metadata": {"name": self.name, "uid": self.uid},
                                           "target": {"name": self.machine}})
            while not self.killed.wait(TICK) and self.step():
                pass
        except Exception:
            self.kubelet.errors.append(f"{self.name}: {traceback.format_exc()}")
        self.ready = False
        for running in self.containers.values():
            running.kill()
        if self.host:
            self.host.destroy()
        if self.terminating:
            self.call("DELETE", "", {"gracePeriodSeconds": 0, "preconditions": {"uid": self.uid}})

    def step(self):
        """Returns False when the pod has ended."""
        if self.terminating:
            for running in self.containers.values():
                running.continue_stopping()
            self.report("Running")
            return any(running.container.is_running() for running in self.containers.values())
        if self.name in self.kubelet.unschedulable:
            return True
        try:
            if self.host is None:
                self.volumes = {one["name"]: self.volume(one) for one in self.spec["volumes"]}
                self.host = Host(next(_host_numbers))
            for spec in self.spec["containers"]:
                running = self.containers.get(spec["name"])
                if running and running.container.is_running():
                    running.run_probes()
                elif running and self.spec["restartPolicy"] == "Never":
                    self.report("Failed" if running.container.process.returncode else "Succeeded")
                    return False
                else:
                    self.containers[spec["name"]] = PodContainer(self, spec)
                    self.restarts += running is not None
        except NotYet:
            return True
        self.report("Running")
        return True

    def report(self, phase):
        if self.host is None:
            return
        ready = not self.terminating and all(one.is_ready() for one in self.containers.values())
        status = {"phase": phase, "podIP": self.host.address, "podIPs": [{"ip": self.host.address}],
                  "conditions": [{"type": "Ready", "status": str(ready)}]}
        if status != self.status:
            self.call("PATCH", "/status", {"metadata": {"uid": self.uid}, "status": status})
        self.status, self.ready = status, ready

    def environment(self, container):
        """Read anew at each start of a container."""
        env = {"KUBERNETES_SERVICE_HOST": self.kubelet.plane.address,
               "KUBERNETES_SERVICE_PORT": str(API_PORT)}
        for variable in container.get("env", []):
            source = variable.get("valueFrom", {})
            if reference := source.get("configMapKeyRef"):
                data = self.kubelet.get("configmaps", reference["name"]).get("data", {})
                if reference["key"] in data or not reference.get("optional"):
                    env[variable["name"]] = data[reference["key"]]
            elif source:
                env[variable["name"]] = {
                    "metadata.name": self.name, "spec.nodeName": self.machine,
                    f"metadata.labels['{ZONE_LABEL}']": self.zone,  # as from Kubernetes 1.35 on
                }[source["fieldRef"]["fieldPath"]]
            else:
                env[variable["name"]] = expand(variable.get("value", ""), env)
        return env

    def volume(self, spec):
        if claim := spec.get("persistentVolumeClaim"):
            return self.kubelet.claim_path(claim["claimName"])
        if secret := spec.get("secret"):
            data = self.kubelet.get("secrets", secret["secretName"])["data"]
            items = secret.get("items") or [{"key": key, "path": key} for key in data]
            files = {item["path"]: base64.b64decode(data[item["key"]]).decode() for item in items}
        elif "emptyDir" in spec:
            files = {}
        elif "configMap" in spec:
            files = self.kubelet.get("configmaps", spec["configMap"]["name"])["data"]
        else:  # what the API server adds for the service account
            account = f"{self.kubelet.path}/serviceaccounts/{self.spec['serviceAccountName']}"
            issued = self.kubelet.plane.api("POST", f"{account}/token", {"spec": {}})
            files = {"token": issued["status"]["token"],
                     "ca.crt": self.kubelet.plane.ca.read_text()}
        folder = pathlib.Path(tempfile.mkdtemp(dir=self.kubelet.dir))
        for name, text in files.items():
            (folder / name).write_text(text)
            (folder / name).chmod(secret["defaultMode"] if secret else 0o644)
        return folder


class Kubelet(threading.Thread):
    def __init__(self, plane, namespace, name_server):
        super().__init__(daemon=True)
        self.plane, self.namespace, self.name_server = plane, namespace, name_server
        self.path = f"/api/v1/namespaces/{namespace}"
        self.domain = f"{namespace}.svc.cluster.local"
        self.dir = pathlib.Path(tempfile.mkdtemp(prefix="kvorum-kubelet-"))
        self.pods = {}  # the latest one of each name
        self.unschedulable = set()  # names of pods that must not start yet
        self.zones = {}  # by the name of the pod
        self.programs = {}  # by image; other images have the program under test
        self.errors = []
        self.stopping = threading.Event()
        self.start()

    def get(self, kind, name):
        found = self.plane.api("GET", f"{self.path}/{kind}/{name}")
        if found is None:
            raise NotYet(name)
        return found

    def claim_path(self, name):
        """A claim that is deleted and created again gets an empty volume."""
        path = self.dir / self.get("persistentvolumeclaims", name)["metadata"]["uid"]
        (path / "lost+found").mkdir(parents=True, exist_ok=True)
        return path

    def log_path(self, pod):
        return self.dir / f"{pod}.log"

    def run(self):
        try:
            while not self.stopping.wait(TICK):
                self.update_pods()
                self.update_names()
        except Exception:
            self.errors.append(traceback.format_exc())

    def update_pods(self):
        manifests = {manifest["metadata"]["uid"]: manifest
                     for manifest in self.plane.api("GET", f"{self.path}/pods")["items"]}
        pods = {}
        for pod in self.pods.values():
            if pod.uid in manifests:
                pod.terminating = "deletionTimestamp" in manifests.pop(pod.uid)["metadata"]
                pods[pod.name] = pod
            else:
                pod.killed.set()
                pod.join()
        for manifest in manifests.values():
            pod = pods[manifest["metadata"]["name"]] = Pod(self, manifest)
            pod.start()
        self.pods = pods

    def update_names(self):
        """From the endpoint slices, as CoreDNS does. In place of a virtual address, a service's
        name has the address of one of its ready pods."""
        records = {"kubernetes.default.svc.cluster.local": self.plane.address}
        path = f"/apis/discovery.k8s.io/v1/namespaces/{self.namespace}/endpointslices"
        for piece in self.plane.api("GET", path)["items"]:
            service = f"{piece['metadata']['labels']['kubernetes.io/service-name']}.{self.domain}"
            for endpoint in piece["endpoints"] or []:
                if endpoint["conditions"]["ready"]:
                    records[service] = endpoint["addresses"][0]
                    if "hostname" in endpoint:
                        records[f"{endpoint['hostname']}.{service}"] = endpoint["addresses"][0]
        self.name_server.records = records

    def destroy(self):
        self.stopping.set()
        self.join()
        for pod in self.pods.values():
            pod.killed.set()
        for pod in self.pods.values():
            pod.join()
        shutil.rmtree(self.dir)
