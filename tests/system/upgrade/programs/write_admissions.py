"""Write a batch of records with each compression codec."""

import sys

from ottla.client.blocking import Producer

for codec in ("none", "gzip", "snappy", "lz4", "zstd"):
    with Producer(properties={"bootstrap.servers": sys.argv[1], "compression.type": codec}) as producer:
        producer.enqueue("admissions", f"{codec} " * 50, key="ana", headers={"ward": "3", "bed": None})
        producer.enqueue("admissions", "no key")
        producer.enqueue("admissions", None, key="luis")
