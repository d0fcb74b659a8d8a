"""Tests for `ottla status` with TLS, SASL and ACLs while real processes are killed."""

import json
from pathlib import Path

import pytest

from ottla.cli.main import run
from tests.support.waiting import wait_until
from tests.system.availability.deployment import CONTROLLERS, deployed

pytestmark = pytest.mark.slow
_PROPERTIES = """
bootstrap.servers={bootstrap_servers}
security.protocol={security_protocol}
ssl.truststore.location={ssl_truststore_location}
sasl.mechanism={sasl_mechanism}
sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required \
  username="{sasl_username}" password="{sasl_password}";
"""


def test_status_reports_the_loss_of_a_broker_and_then_the_loss_of_the_quorum(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    config = tmp_path / "application.properties"

    def expect(code: int, states: list[str], text: str = "") -> str:
        """Wait for a report with this exit code, these states of the brokers and this text."""

        def matching_report() -> str | None:
            exit_code = run(["status", "--json", "--command-config", str(config)])
            report = capsys.readouterr().out
            nodes = json.loads(report or "{}").get("nodes", ())
            shown = [node["state"] for node in nodes if "broker" in node["roles"]]
            return report if (exit_code, shown) == (code, states) and text in report else None

        return wait_until(matching_report, f"exit code {code} with {states}", timeout_s=120, interval_s=1)

    with deployed(tmp_path, on_machines=False) as deployment:
        config.write_text(_PROPERTIES.format_map(deployment.application))
        deployment.create_topic()
        expect(0, ["up", "up", "up"])

        deployment.cluster.nodes[1].kill()
        expect(3, ["fenced", "up", "up"], "decommission 1")

        for node_id in (*CONTROLLERS[:2], 3):
            deployment.cluster.nodes[node_id].kill()
        report = expect(3, ["fenced", "up", "unreachable"], "No active controller is responding")
        assert "decommission" not in report
        assert "unclean" not in report
