"""The `--secure` mode, which enables TLS and gives each program its own least-privilege user."""

import hmac
import re
import secrets
from pathlib import Path

from hospital.demo.processes import Processes, Program


class Security:
    """Manages the certificates and passwords, which are kept in one directory."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder

    async def prepare(self, processes: Processes) -> None:
        if not (self._folder / "seed").exists():
            self._folder.mkdir(mode=0o700, exist_ok=True)
            await processes.run(
                "setup", Program(["ottla", "certificates", str(self._folder), "node", "localhost"])
            )
            (self._folder / "seed").write_text(secrets.token_hex())

    def password(self, user: str) -> str:
        return hmac.new((self._folder / "seed").read_bytes(), user.encode(), "sha256").hexdigest()[:20]

    def format_arguments(self) -> list[str]:
        return ["--add-scram", f"SCRAM-SHA-512=[name=admin,password={self.password('admin')}]"]

    def node_properties(self) -> dict[str, str]:
        """Return a node's security settings. Nodes authenticate by certificate, and clients by password."""
        return {
            "listener.security.protocol.map": "CLIENTS:SASL_SSL,BROKERS:SSL,CONTROLLER:SSL",
            "ssl.keystore.location": str(self._folder / "node.pem"),
            "ssl.truststore.location": str(self._folder / "authority.pem"),
            "ssl.client.auth": "required",
            "sasl.enabled.mechanisms": "SCRAM-SHA-512",
            "listener.name.clients.scram-sha-512.sasl.jaas.config": (
                "org.apache.kafka.common.security.scram.ScramLoginModule required;"
            ),
            "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "super.users": "User:CN=node;User:admin",
        }

    def controller_login(self) -> dict[str, str]:
        """Return the client properties for connecting to the controllers with a node's certificate."""
        return {
            "security.protocol": "SSL",
            "ssl.keystore.location": str(self._folder / "node.pem"),
            "ssl.truststore.location": str(self._folder / "authority.pem"),
        }

    def login(self, user: str) -> dict[str, str]:
        return {
            "security.protocol": "SASL_SSL",
            "ssl.truststore.location": str(self._folder / "authority.pem"),
            "sasl.mechanism": "SCRAM-SHA-512",
            "sasl.username": user,
            "sasl.password": self.password(user),
        }

    def password_variables(self, users_file: Path) -> dict[str, str]:
        """Return the environment variables that supply the passwords in `users_file`."""
        users = re.findall(r"!env PASSWORD_(\S+?)}", users_file.read_text())
        return {f"PASSWORD_{user}": self.password(user.lower()) for user in users}
