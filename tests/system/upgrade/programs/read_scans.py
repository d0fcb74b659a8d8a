"""Work as a share consumer until a scan called `last` arrives. Releases the scans in the arguments."""

import sys

from ottla.client import Acknowledgement
from ottla.client.blocking import ShareConsumer

servers, *released = sys.argv[1:]
with ShareConsumer("scans", bootstrap_servers=servers, group_id="radiology") as consumer:
    scans: list[str] = []
    while "last" not in scans:
        for record in consumer.poll():
            scans.append((record.value or b"").decode())
            if scans[-1] in released:
                consumer.acknowledge(record, Acknowledgement.RELEASE)
            elif scans[-1] == "blurred":
                consumer.acknowledge(record, Acknowledgement.REJECT)
    consumer.commit()
print(*scans)
