"""Report each patient who is unseen 30 seconds after arriving. Every record takes 20 ms."""

import sys
import time
from datetime import timedelta

from ottla.streams import App, Context, StateStore, Topic

servers, state_dir = sys.argv[1:]
deadlines = StateStore("deadlines", key=str, value=int)


class Unseen:
    def __init__(self, context: Context[str, str]) -> None:
        self.context = context
        self.deadlines = context.store(deadlines)
        context.every(timedelta(milliseconds=200), self.report)

    def process(self, _: object, event: str) -> None:
        time.sleep(0.02)
        action, patient = event.split()
        if action == "arrived":
            self.deadlines[patient] = self.context.timestamp + 30_000
        else:
            self.deadlines.pop(patient, None)

    def report(self) -> None:
        for patient, deadline_ms in list(self.deadlines.items()):
            if deadline_ms < self.context.timestamp:
                self.context.forward(patient, patient)
                del self.deadlines[patient]


app = App("triage", bootstrap_servers=servers, state_dir=state_dir)
app.stream(Topic("triage", value=str)).process(Unseen, deadlines).to(Topic("unseen", key=str, value=str))
app.main(["run"])
