"""A Kubernetes control plane for tests: etcd, the API server and the controllers that the chart
relies on. Use it only in a private network, because its ports are fixed."""

import http.client
import json
import os
import pathlib
import secrets
import shutil
import ssl
import subprocess
import tempfile

from container import PACKAGING
from harness import wait_for

CHART = PACKAGING / "helm" / "kvorum"
API_PORT = 6443
SLOW_DEADLINE = 180
CONTROLLERS = ("statefulset,endpointslice,job,disruption,serviceaccount,root-ca-cert-publisher,"
               "garbagecollector,pvc-protection,deployment,replicaset")


def issue_certificate(path, subject, names=(), issuer=None):
    """Writes PATH.crt and PATH.key. Without an issuer, the certificate is a CA."""
    command = ["openssl", "req", "-x509", "-nodes", "-newkey", "ec", "-pkeyopt",
               "ec_paramgen_curve:P-256", "-subj", subject, "-keyout", f"{path}.key",
               "-out", f"{path}.crt", "-days", "365"]
    if names:
        command += ["-addext", "subjectAltName=" + ",".join(names)]
    if issuer:
        command += ["-CA", f"{issuer}.crt", "-CAkey", f"{issuer}.key",
                    "-addext", "basicConstraints=CA:FALSE",
                    "-addext", "extendedKeyUsage=serverAuth,clientAuth"]
    subprocess.run(command, check=True, capture_output=True)


class ControlPlane:
    def __init__(self, address):
        self.address = address
        self.dir = pathlib.Path(tempfile.mkdtemp(prefix="kvorum-kubernetes-"))
        self.processes = []
        self.token = secrets.token_hex(16)
        self.ca = self.dir / "api.crt"
        issue_certificate(self.dir / "api", "/CN=api", [f"IP:{address}"])
        self.tls = ssl.create_default_context(cafile=self.ca)
        (self.dir / "tokens").write_text(f"{self.token},admin,1,system:masters\n")
        (self.dir / "config").touch(0o600)
        (self.dir / "config").write_text(json.dumps({
            "apiVersion": "v1", "kind": "Config", "current-context": "test",
            "clusters": [{"name": "test", "cluster": {"server": f"https://{address}:{API_PORT}",
                                                      "certificate-authority": str(self.ca)}}],
            "users": [{"name": "test", "user": {"token": self.token}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}]}))
        self.env = {"PATH": os.environ["PATH"], "HOME": str(self.dir),
                    "KUBECONFIG": str(self.dir / "config")}

    def spawn(self, *command):
        with open(self.dir / f"{command[0]}.log", "ab") as log:
            self.processes.append(subprocess.Popen(command, cwd=self.dir, env=self.env,
                                                   stdout=log, stderr=log))

    def start_api_server(self):
        self.spawn("etcd", "--unsafe-no-fsync", "--listen-client-urls=http://127.0.0.1:2379",
                   "--advertise-client-urls=http://127.0.0.1:2379")
        self.spawn("kube-apiserver", "--etcd-servers=http://127.0.0.1:2379",
                   f"--bind-address={self.address}", f"--advertise-address={self.address}",
                   f"--secure-port={API_PORT}", "--endpoint-reconciler-type=none",
                   "--tls-cert-file=api.crt", "--tls-private-key-file=api.key",
                   "--token-auth-file=tokens", "--authorization-mode=RBAC",
                   "--service-account-issuer=https://api.test",
                   "--service-account-key-file=api.crt",
                   "--service-account-signing-key-file=api.key",
                   "--service-cluster-ip-range=10.96.0.0/16")

        def is_ready():
            if any(process.poll() is not None for process in self.processes):
                raise AssertionError("".join(log.read_text() for log in self.dir.glob("*.log")))
            return self.request("GET", "/readyz")[0] == 200
        wait_for(is_ready, "the API server", SLOW_DEADLINE)
        # Stand-ins for the operators' definitions, which accept any content.
        for group, kind in (("cert-manager.io", "Certificate"),
                            ("monitoring.coreos.com", "ServiceMonitor"),
                            ("monitoring.coreos.com", "PrometheusRule")):
            plural = kind.lower() + "s"
            schema = {"type": "object", "x-kubernetes-preserve-unknown-fields": True}
            self.api("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", {
                "metadata": {"name": f"{plural}.{group}"},
                "spec": {"group": group, "scope": "Namespaced",
                         "names": {"kind": kind, "plural": plural},
                         "versions": [{"name": "v1", "served": True, "storage": True,
                                       "schema": {"openAPIV3Schema": schema}}]}})
        self.run("kubectl", "wait", "--for=condition=Established", "crd", "--all", "--timeout=2m")

    def start_controllers(self):
        self.spawn("kube-controller-manager", "--kubeconfig=config", "--leader-elect=false",
                   "--secure-port=0", f"--controllers={CONTROLLERS}", "--root-ca-file=api.crt")

    def destroy(self):
        for process in self.processes:
            process.kill()
            process.wait()
        shutil.rmtree(self.dir)

    def request(self, method, path, body=None):
        """Returns the status and the body."""
        connection = http.client.HTTPSConnection(self.address, API_PORT, timeout=60,
                                                 context=self.tls)
        kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
        try:
            connection.request(method, path, None if body is None else json.dumps(body),
                               {"Authorization": f"Bearer {self.token}", "Content-Type": kind})
            response = connection.getresponse()
            return response.status, response.read()
        finally:
            connection.close()

    def api(self, method, path, body=None):
        """Returns the object, or None if it does not exist."""
        status, text = self.request(method, path, body)
        if status >= 300 and status != 404:
            raise AssertionError(f"{method} {path}: {text}")
        return None if status == 404 else json.loads(text)

    def run(self, *command, stdin=None, check=True):
        done = subprocess.run(list(map(str, command)), input=stdin, env=self.env, text=True,
                              cwd=PACKAGING.parent, capture_output=True, timeout=SLOW_DEADLINE,
                              check=False)
        if check and done.returncode != 0:
            raise AssertionError(f"{command}: {done.stderr}")
        return done


class Release:
    """The chart in a new namespace, which admits only pods of the `restricted` standard."""

    def __init__(self, plane, name="kvorum"):
        self.plane, self.name = plane, name
        self.namespace = f"test-{secrets.token_hex(3)}"
        labels = {f"pod-security.kubernetes.io/{mode}": "restricted"
                  for mode in ("enforce", "warn")}
        plane.api("POST", "/api/v1/namespaces",
                  {"metadata": {"name": self.namespace, "labels": labels}})

    def kubectl(self, *args, **options):
        return self.plane.run("kubectl", "-n", self.namespace, *args, **options)

    def get(self, *args):
        return json.loads(self.kubectl("get", *args, "-o", "json").stdout)

    def helm(self, action, values, *args, **options):
        """A release whose values have no `auth` is open to the network."""
        if "auth" not in values:
            values = values | {"settings": {"protected_mode": False, **values.get("settings", {})}}
        return self.plane.run("helm", "-n", self.namespace, action, self.name, CHART, "-f", "-",
                              *args, stdin=json.dumps(values), **options)

    def apply(self, values):
        """As a GitOps tool does: without Helm's hooks, lookups or record of the release."""
        self.kubectl("apply", "--validate=strict", "--warnings-as-errors", "-f", "-",
                     stdin=self.helm("template", values).stdout)
