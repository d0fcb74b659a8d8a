"""Install and operate the Helm chart in a real Kubernetes cluster."""

import shutil
from base64 import b64decode
from itertools import groupby
from pathlib import Path
from typing import Any

import yaml

from tests.docs.deployment import commands_of, shell
from tests.docs.page import blocks
from tests.support.paths import ROOT
from tests.support.waiting import wait_until

_PAGE = ROOT / "docs/operations/kubernetes.md"
NODES = "pods -l 'app.kubernetes.io/component in (controller, broker)'"
_PARENT_CHART = """
apiVersion: v2
name: hospital
version: 1.0.0
dependencies: [{name: ottla, version: "*", condition: ottla.enabled}]
"""


def write_parent_chart(directory: Path, values: dict[str, Any]) -> None:
    """Create a chart that has Ottla's as a dependency, with these values for it."""
    shutil.copytree(ROOT / "deploy/helm", directory / "charts/ottla")
    (directory / "Chart.yaml").write_text(_PARENT_CHART)
    (directory / "values.yaml").write_text(yaml.safe_dump({"ottla": values | {"enabled": True}}))


def waves_of_argo_cd(rendered: str) -> list[list[Any]]:
    """Group objects as a sync applies them: by phase, then by wave. It leaves out Helm's tests."""

    def position(found: Any) -> tuple[int, int]:
        annotations = found["metadata"].get("annotations", {})
        phase = ["PreSync", "Sync", "PostSync"].index(annotations.get("argocd.argoproj.io/hook", "Sync"))
        return phase, int(annotations.get("argocd.argoproj.io/sync-wave", 0))

    objects = [
        found
        for found in yaml.safe_load_all(rendered)
        if found and found["metadata"].get("annotations", {}).get("helm.sh/hook") != "test"
    ]
    objects.sort(key=lambda found: (position(found), found["kind"] == "Job"))
    return [list(wave) for _, wave in groupby(objects, position)]


class Release:
    """The release `kafka` of the page, in the current namespace."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        shutil.copytree(ROOT / "deploy/helm", directory / "deploy/helm")
        address = '{.items[0].status.addresses[?(@.type=="InternalIP")].address}'
        self.host = self.run(f"kubectl get nodes -o jsonpath='{address}'").split()[0]
        self.values: dict[str, Any] = yaml.safe_load(next(blocks(_PAGE)).text)
        self.values["image"] = "ottla"
        self.values["external"]["host"] = self.host
        self.values["broker"] = {"resources": {"requests": {"cpu": "10m"}}}
        self.values["connect"]["volumes"] = [{"name": "files", "emptyDir": {}}]
        self.values["connect"]["volumeMounts"] = [{"name": "files", "mountPath": "/files"}]

    def run(self, commands: str, *, succeeds: bool = True) -> str:
        return shell(commands, self.directory, succeeds=succeeds)

    def follow(self, heading: str, *, succeeds: bool = True) -> str:
        (self.directory / "values.yaml").write_text(yaml.safe_dump(self.values))
        return self.run(commands_of(_PAGE, heading), succeeds=succeeds)

    def node_pods(self) -> set[str]:
        return self._uids(NODES)

    def delete_all_pods(self) -> None:
        """Wait by uid, because kubectl itself may wait for the deletion of a successor with the same name."""
        old = self._uids("pods")
        self.run("kubectl delete pods --all --wait=false")
        wait_until(lambda: old.isdisjoint(self._uids("pods")), timeout_s=600, interval_s=1)

    def _uids(self, objects: str) -> set[str]:
        return set(self.run(f"kubectl get {objects} -o jsonpath='{{.items[*].metadata.uid}}'").split())

    def secret(self, name: str, key: str) -> str:
        return b64decode(yaml.safe_load(self.run(f"kubectl get secret {name} -o yaml"))["data"][key]).decode()

    def apply_wave(self, objects: list[Any]) -> None:
        """Apply the objects, wait until the Jobs among them have succeeded, and delete those."""
        (self.directory / "wave.yaml").write_text(yaml.safe_dump_all(objects))
        self.run("kubectl apply -f wave.yaml")
        for job in [found["metadata"]["name"] for found in objects if found["kind"] == "Job"]:
            self.run(f"""
                kubectl wait job/{job} --for=jsonpath='{{.status.conditions[0].status}}'=True --timeout=10m
                kubectl logs job/{job}
                kubectl wait job/{job} --for=condition=Complete --timeout=30s
                kubectl delete job/{job}
            """)
