"""Count the patients whose age is above the third argument, with the state directory in the second."""

import sys

from ottla.streams import App, Topic

servers, state_dir, age_min = sys.argv[1:]
app = App("census", bootstrap_servers=servers, state_dir=state_dir)
ages = app.table(Topic("ages", key=str, value=str), name="ages")
elderly = ages.filter(lambda age: int(age) > int(age_min)).group_by(lambda _: "all", key=str)
elderly.count("elderly").map_values(str, value=str).to(Topic("census", key=str, value=str))
app.main(["run"])
