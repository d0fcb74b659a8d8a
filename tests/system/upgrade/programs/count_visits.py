"""Count the visits of each patient. The keys are text, but have always been declared as numbers."""

import sys

import ottla.client
from ottla.streams import App, Topic

servers, state_dir, key_type = sys.argv[1:]
key = int if key_type == "int" else ottla.client.Long()
app = App("visit-counts", bootstrap_servers=servers, state_dir=state_dir)
counts = app.stream(Topic("visits", key=key)).group_by_key().count("counts")
counts.map_values(str, value=str).to(Topic("visit-totals", key=key, value=str))
app.main(["run"])
