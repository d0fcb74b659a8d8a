"""Print and commit the next two results, in one group for each protocol."""

import sys
from itertools import islice

from ottla.client.blocking import Consumer

for protocol in ("classic", "consumer"):
    settings = {"bootstrap.servers": sys.argv[1], "group.id": f"ward-{protocol}", "group.protocol": protocol}
    with Consumer("results", properties=settings) as consumer:
        print(*(record.offset for record in islice(consumer, 2)))
        consumer.commit()
