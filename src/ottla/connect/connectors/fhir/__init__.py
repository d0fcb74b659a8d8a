"""Source connectors for FHIR R4, using its JSON format.

`FhirSource` (in `source.py`) polls a FHIR server: a `Cursor` tracks the changes to each resource type, and
`Deletions` reads the type's history to find deleted resources. `FhirWebhookSource` (in `webhook.py`) works
the other way round, and accepts the writes that senders would make to a FHIR server. Both describe each
change as a request in the record's headers (see `interactions.py`).
"""
