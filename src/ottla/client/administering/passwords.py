"""Sets and deletes users' SCRAM passwords."""

from typing import Literal

from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.scram import alter_credentials, salted_credential
from ottla.client.runtime.ports import current_ports
from ottla.protocol.scram import ITERATIONS_MIN

ScramMechanism = Literal["SCRAM-SHA-256", "SCRAM-SHA-512"]


async def set_password(
    cluster: Cluster,
    user: str,
    password: str,
    *,
    mechanism: ScramMechanism = "SCRAM-SHA-512",
    iterations: int = ITERATIONS_MIN,
) -> None:
    """Set a user's SCRAM password, creating the user if necessary.

    The brokers receive only a salted hash of the password, computed with the given number of iterations.

    Java: `Admin.alterUserScramCredentials`.

    Example:
        ```
        await admin.set_password("ana", password)
        ```
    """
    entropy = current_ports().entropy
    random = entropy.uuid() + entropy.uuid()
    credential = salted_credential(mechanism, password, random, iterations)
    await cluster.call(alter_credentials(user, [credential], ()))


async def delete_password(
    cluster: Cluster, user: str, *, mechanism: ScramMechanism = "SCRAM-SHA-512"
) -> None:
    """Delete a user's password for `mechanism`. Java: `Admin.alterUserScramCredentials`."""
    await cluster.call(alter_credentials(user, (), (mechanism,)))
