// Polls the board's state every second and draws it. Values are always inserted as text, never as HTML.

import { onSubmit, put } from "./forms.js";
import { language, translate } from "./language.js";

const $ = (selector, root = document) => root.querySelector(selector);
const cards = new Map();
const ALERTS = ["no pulse", "slow pulse", "fast pulse", "no signal"];
const attempts = new Map(); // The admission id for each patient until it succeeds, which makes a retry safe.
const shown = new Set(); // The admissions that have reached the board.
let state;
let chosen; // An admission, not a bed, so that a form can never reach the bed's next patient.

function fill(element, texts) {
  for (const [selector, text] of Object.entries(texts)) $(selector, element).textContent = text;
  return element;
}

function copyOf(template) {
  return $(template).content.firstElementChild.cloneNode(true);
}

/** Return the bed's current alert. A "no pulse" alert takes priority over all others. */
function alertOf(bed) {
  const last = bed.pulses.at(-1);
  const isRecent = (at_ms) => state.now_ms - at_ms < 27000; // long enough for the next window to close
  const isCurrent = {
    "no pulse": (at_ms) => isRecent(at_ms) || last?.per_minute === 0,
    "slow pulse": isRecent,
    "fast pulse": isRecent,
    "no signal": (at_ms) => at_ms > (last?.at_ms ?? 0),
  };
  const alerts = bed.timeline.filter(({ kind, at_ms }) => isCurrent[kind]?.(at_ms));
  return alerts.find(({ kind }) => kind === "no pulse") ?? alerts.at(-1);
}

function hasPulse({ pulses }, within_ms) {
  return state.now_ms - pulses.at(-1)?.at_ms < within_ms;
}

/** Build the pulse curve, leaving a gap wherever the monitor was silent. */
function curveOf(pulses) {
  return pulses.map(({ at_ms, per_minute }, at) =>
    `${at_ms - pulses[at - 1]?.at_ms < 5000 ? "L" : "M"}${60 - (state.now_ms - at_ms) / 1000},${Math.max(0, 180 - per_minute)}`).join("");
}

function choose(admission) {
  if (!admission) return $("#admit input").focus();
  chosen = admission;
  $("#prescribe").reset();
  $("#patient output").value = "";
  draw();
  $("#patient").scrollIntoView({ block: "nearest" });
}

function drawBed(bed) {
  if (!cards.has(bed.bed)) {
    cards.set(bed.bed, copyOf("#bed"));
    $("#beds").replaceChildren(...[...cards.keys()].sort().map((name) => cards.get(name)));
  }
  if (bed.admission) shown.add(bed.admission);
  const alert = alertOf(bed);
  const news = alert ?? bed.timeline.findLast(({ kind }) => !ALERTS.includes(kind));
  const card = fill(cards.get(bed.bed), {
    ".label": bed.bed,
    ".name": bed.admission ? (bed.name ?? translate("(no name)")) : translate("Free"),
    ".pulse": hasPulse(bed, 5000) ? bed.pulses.at(-1).per_minute : bed.admission ? "–" : "",
    ".news": translate(news?.text ?? ""),
  });
  $("path", card).setAttribute("d", curveOf(bed.pulses));
  card.dataset.state = alert?.kind ?? (bed.admission ? "taken" : "free");
  card.ariaPressed = bed.admission === chosen;
  // Keep the chosen patient while a form is waiting, so that its result appears under the right name.
  card.onclick = () => $("#actions button:disabled") || choose(bed.admission);
}

function drawPatient(bed) {
  $("#patient h2").textContent = bed
    ? `${bed.name ?? translate("(no name)")} (${bed.patient}), ${translate(`bed ${bed.bed}`)}`
    : translate(chosen && !shown.has(chosen) ? "Admitted, but not on the board yet" : "Choose a patient's bed");
  $("#actions").hidden = !bed;
  const entries = (bed?.timeline ?? []).map(({ at_ms, kind, text }) =>
    fill(copyOf("#entry"), { time: new Date(at_ms).toLocaleTimeString("sv"), ".text": translate(text), ".kind": translate(kind) }));
  $("#patient ol").replaceChildren(...entries);
}

/** List the free beds. The first option is empty, so that a bed that gets taken isn't replaced by another. */
function drawFreeBeds(select) {
  const names = ["", ...state.beds.filter(({ admission }) => !admission).map(({ bed }) => bed)], selected = select.value;
  if (`${names}` !== `${[...select].map(({ value }) => value)}`) {
    select.replaceChildren(...names.map((name) => new Option(name, name, false, name === selected)));
  }
}

/** Explain why the board can't be trusted. Without any pulses, the monitoring service is probably down. */
function outageOf(taken) {
  if (!state.is_live) return "Kafka is unavailable. Pulses and alerts are not up to date.";
  if (taken.length && !taken.some((bed) => hasPulse(bed, 10000))) return "No pulses are arriving. Alerts are not up to date.";
}

function draw() {
  chosen ??= state.beds.findLast(({ admission }) => admission)?.admission;
  state.beds.forEach(drawBed);
  drawPatient(state.beds.find(({ admission }) => admission === chosen));
  drawFreeBeds($("#move select"));
  const taken = state.beds.filter(({ admission }) => admission), outage = outageOf(taken);
  $("#status").textContent = translate(outage ?? `${taken.length} beds taken, ${state.beds.filter(alertOf).length} with an alert`);
  document.body.className = outage ? "stale" : "";
  if (state.console) Object.assign($("#console"), { href: state.console, hidden: false });
  if (state.panel && $("#panel").hidden) Object.assign($("#panel"), { src: `${state.panel}?lang=${language}`, hidden: false });
}

async function update() {
  try {
    state = await (await fetch("state", { signal: AbortSignal.timeout(5000) })).json();
    draw();
  } catch {
    $("#status").textContent = translate("The board is down. This is its last state.");
    document.body.className = "stale";
  }
  setTimeout(update, 1000);
}

const urlOf = (...parts) => `${state.admissions}/admissions/${parts.map(encodeURIComponent).join("/")}`;

onSubmit("admit", async (arrival) => {
  const unconfirmed = attempts.get(arrival.patient);
  const admission = unconfirmed && !shown.has(unconfirmed) ? unconfirmed : `S-${crypto.randomUUID().slice(0, 8)}`;
  attempts.set(arrival.patient, admission);
  const bed = await put(urlOf(admission), arrival);
  attempts.delete(arrival.patient);
  choose(admission);
  return `Admitted to bed ${bed}`;
});
onSubmit("move", ({ bed }) => put(urlOf(chosen, "beds", bed)).then(() => `Moved to bed ${bed}`));
onSubmit("discharge", async () => ((await put(urlOf(chosen, "discharge"))) ? "Discharged" : "Already discharged"));
onSubmit("prescribe", async ({ drug }) =>
  (await put(urlOf(chosen, "prescriptions", drug.toLowerCase()))) ? `Prescribed ${drug}` : `${drug} was already prescribed`);

// The panel is on another origin, so it has to report its own height. Add 2 px for its border.
addEventListener("message", ({ source, data }) => {
  if (source === $("#panel").contentWindow) $("#panel").height = data.height + 2;
});
$(`a[lang=${language}]`).hidden = true;
update();
