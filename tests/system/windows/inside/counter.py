"""Count records per key. The SETTINGS variable holds the application's settings as JSON."""

import json
import os

from ottla.streams import App, Topic

if __name__ == "__main__":
    app = App("counter", **json.loads(os.environ["SETTINGS"]))
    counts = app.stream(Topic("visits", key=str, value=str)).group_by_key().count("counts")
    counts.to(Topic("totals", key=str, value=int))
    app.main()
