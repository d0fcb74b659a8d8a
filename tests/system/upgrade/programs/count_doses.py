"""Count each patient's doses per day, with the state directory in the second argument.

With a third argument, the program follows the upgrade steps for windows.
"""

import sys
from datetime import timedelta
from typing import Any

from ottla.streams import App, TimeWindows, Topic

servers, state_dir, *is_upgraded = sys.argv[1:]
grace: dict[str, Any] = {"grace": timedelta(0)} if is_upgraded else {}
late: dict[str, Any] = {"late": "drop"} if is_upgraded else {}

app = App("daily-doses", bootstrap_servers=servers, state_dir=state_dir)
doses = app.stream(Topic("doses", key=str, value=str), timestamp=lambda record: int(record.value))
counts = doses.group_by_key().windowed_by(TimeWindows(timedelta(days=1), **grace), **late).count("doses")
totals = counts.to_stream().map(lambda day, count: (day.key, str(count)), key=str, value=str)
totals.to(Topic("dose-totals", key=str, value=str))
app.main(["run"])
