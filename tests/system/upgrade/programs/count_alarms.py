"""Count the alarms of each patient, with the state directory in the second argument."""

import sys

from ottla.streams import App, Topic

servers, state_dir = sys.argv[1:]
app = App(
    "alarm-counts",
    bootstrap_servers=servers,
    state_dir=state_dir,
    restore_listener=lambda progress: print("records to restore:", progress.total),
)
by_patient = app.stream(Topic("alarms", value=str)).group_by(str.lower, key=str)
by_patient.count("counts").map_values(str, value=str).to(Topic("alarm-totals", key=str, value=str))
app.main(["run"])
