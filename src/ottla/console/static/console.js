// Pages are rendered on the server. This script keeps them up to date, and submits forms without losing input.

const UPDATE_MS = 5000;
const UPDATE_TIMEOUT_MS = 20000;
const updates = document.getElementById("updates");
let newestUpdate = 0;

/**
 * Send a request to the console. These requests are only ever redirected by a proxy whose session has expired. A script
 * can't follow that redirect to the identity provider, so reload the page instead. In that case the returned promise
 * never settles, which stops the caller.
 */
export async function request(url, options) {
  const response = await fetch(url, { ...options, redirect: "manual" });
  if (response.type !== "opaqueredirect") return response;
  location.reload();
  return new Promise(() => {});
}

/** Fetch a console page, and return the response and its parsed document. `unanswered` explains a proxy's timeout. */
export async function load(url, options = {}, unanswered = document.body.dataset.offline) {
  const response = await request(url, { ...options, headers: { Accept: "text/html", "X-Ottla-Script": "1" } });
  if (response.status === 401) location.reload();
  const page = new DOMParser().parseFromString(await response.text(), "text/html");
  localize(page);
  // A proxy's error page has no message for us to show, so fall back on its status.
  const ofProxy = response.status >= 502 ? unanswered : page.title || `HTTP ${response.status}`;
  return { response, page, error: response.ok ? "" : page.getElementById("error")?.textContent || ofProxy };
}

export function note(text) {
  return Object.assign(document.createElement("p"), { className: "note bad", role: "alert", textContent: text });
}

function localTime(ms) {
  return new Date(Number(ms)).toLocaleString("sv").replace(" ", "T");
}

/** Convert times to the browser's time zone. Pages and URLs use UTC, but users read and type local times. */
function localize(root) {
  for (const name of root.querySelectorAll("[data-zone]")) name.textContent = Intl.DateTimeFormat().resolvedOptions().timeZone;
  for (const input of root.querySelectorAll("[data-ms]")) input.value = localTime(input.dataset.ms);
  for (const time of root.querySelectorAll("time")) time.textContent = new Date(time.dateTime).toLocaleString("sv");
}

/** Refresh the `data-live` elements. If the user is selecting or typing in one, say that it is paused instead. */
async function update(isAsked) {
  const number = ++newestUpdate;
  const signal = AbortSignal.timeout(UPDATE_TIMEOUT_MS);
  const { page, error } = await load(location.href, { signal }).catch(() => ({ error: document.body.dataset.offline }));
  if (number !== newestUpdate) return;
  const staleness = document.getElementById("staleness");
  if (error) return staleness.textContent === error || staleness.replaceChildren(note(error));

  const parts = [...document.querySelectorAll("[data-live]")];
  const paused = isAsked ? [] : parts.filter(isInUse);
  document.getElementById("paused").hidden = !paused.length;
  for (const part of parts) {
    const fresh = page.getElementById(part.id);
    if (fresh && !paused.includes(part)) replaceContent(part, fresh);
  }
}

/** Replace an element's content, but keep its open details, focus and scroll positions. */
function replaceContent(part, fresh) {
  const freshControls = controlsByKey(fresh);
  let focused;
  for (const [key, control] of controlsByKey(part)) {
    if (control === document.activeElement) focused = freshControls.get(key);
    if (control.matches("[open] > summary")) freshControls.get(key)?.parentElement.setAttribute("open", "");
  }
  if (fresh.innerHTML === part.innerHTML) return;

  const scrolled = [...part.querySelectorAll(".scroll")].map((box) => box.scrollLeft);
  part.replaceChildren(...fresh.childNodes);
  part.querySelectorAll(".scroll").forEach((box, at) => (box.scrollLeft = scrolled[at] ?? 0));
  focused?.focus({ preventScroll: true });
}

/** Identify controls by their row and purpose, so that the focus never moves to another row's Delete button. */
function controlsByKey(root) {
  const controls = new Map();
  for (const control of root.querySelectorAll("a, button, summary, [tabindex]")) {
    const purpose = control.getAttribute("href") ?? control.dataset.copy ?? control.ariaLabel ?? control.textContent;
    let key = [control.tagName, control.closest("tr")?.cells[0].textContent, control.dataset.fills, purpose].join("\n");
    while (controls.has(key)) key += "+";
    controls.set(key, control);
  }
  return controls;
}

/** Replace a placeholder with content that the server only returns for a POST, and update the page's heading. */
async function loadDeferred(placeholder) {
  const body = new URLSearchParams(location.search);
  const { page, error } = await load(location.href, { method: "POST", body }).catch(() => ({
    error: document.body.dataset.offline,
  }));
  if (error) return placeholder.replaceWith(note(error));
  document.querySelector(".top").replaceWith(page.querySelector(".top"));
  placeholder.replaceWith(page.getElementById(placeholder.id));
}

function isInUse(part) {
  const hasSelection = !getSelection().isCollapsed && getSelection().containsNode(part, true);
  return hasSelection || part.querySelector(":is(input, select, textarea):focus");
}

async function keepCurrent() {
  const isLive = document.querySelector("[data-live]:not(#badges, #staleness)");
  if (isLive && updates.checked && !document.hidden && !document.querySelector("dialog[open]")) await update(false);
  setTimeout(keepCurrent, UPDATE_MS);
}

async function post(form, button) {
  const body = new URLSearchParams(new FormData(form, button));
  form.ariaBusy = "true";
  document.getElementById("refusal")?.remove();
  const { unanswered } = form.closest("[data-unanswered]").dataset; // the request may still have arrived
  const sending = load(form.getAttribute("action"), { method: "POST", body }, unanswered);
  const { response, page, error } = await sending.catch(() => ({ error: unanswered }));
  if (!error && form.elements.back) return location.reload(); // a navigation would lose a search's `history.state`
  if (!error) return location.assign(response.headers.get("Location"));
  form.ariaBusy = null;
  const refusal = Object.assign(note(error), { id: "refusal" });
  (form.querySelector(".actions") ?? document.getElementById("staleness")).before(refusal);
  refusal.scrollIntoView({ block: "nearest" });
  showFieldErrors(form, page);
}

/** Show each error from the error page next to its input, and focus the first invalid input. */
function showFieldErrors(form, page) {
  for (const previous of form.querySelectorAll(".field > [role=alert]")) previous.remove();
  for (const input of form.querySelectorAll("[data-field]")) {
    const error = page?.querySelector(`[data-error-for="${CSS.escape(input.dataset.field)}"]`);
    input.ariaInvalid = error ? "true" : null;
    if (!error) continue;
    if (error.textContent) input.after(note(error.textContent));
    input.closest("details")?.setAttribute("open", "");
  }
  form.querySelector("[aria-invalid]")?.focus();
}

function filter(form) {
  const query = new URLSearchParams(location.search);
  for (const name of ["page", ...[...form.elements].map((field) => field.name)]) query.delete(name);
  for (const [name, value] of new FormData(form)) if (value) query.set(name, value);
  history.replaceState(null, "", query.size ? `?${query}` : location.pathname);
  update(true);
}

function open(dialog, fields) {
  const form = dialog.querySelector("form");
  const selected = [...document.querySelectorAll("[data-selects]:checked")].map((box) => box.value);
  for (const field of form.querySelectorAll("[data-selection]")) field.value = selected.join(" ");
  for (const [name, value] of Object.entries(fields)) form.elements[name].value = value;
  document.getElementById("refusal")?.remove();
  showFieldErrors(form, null);
  dialog.showModal();
}

/** Withdraw the preview and the confirmation of an edited form, because they describe its earlier values. */
function withdraw(form, edited) {
  if ("previews" in form.dataset) document.getElementById("preview")?.remove();
  const { confirmed } = form.elements;
  if (!confirmed || confirmed === edited) return;
  if (confirmed.ariaInvalid) document.getElementById("refusal")?.remove();
  Object.assign(confirmed, { checked: false, ariaInvalid: null });
}

async function copy(button) {
  if (!navigator.clipboard) return getSelection().selectAllChildren(button.previousElementSibling);
  await navigator.clipboard.writeText(button.dataset.copy);
  button.textContent = document.body.dataset.copied;
}

document.addEventListener("submit", (event) => {
  const form = event.target;
  if (form.getAttribute("method") !== "post" && !("filter" in form.dataset)) return;
  event.preventDefault();
  if ("filter" in form.dataset) filter(form);
  else if (!form.ariaBusy) post(form, event.submitter);
});

document.addEventListener("formdata", ({ target, formData }) => {
  for (const { name, value, dataset } of target.querySelectorAll("[type=datetime-local]")) {
    // An unedited time keeps its instant, because its text is ambiguous when the clocks go back.
    const isUnedited = dataset.ms && +new Date(value) === +new Date(localTime(dataset.ms));
    if (value) formData.set(name, new Date(isUnedited ? Number(dataset.ms) : value).toJSON() ?? value);
  }
});

let typing;
document.addEventListener("input", ({ target }) => {
  if (target === updates) sessionStorage.paused = updates.checked ? "" : "yes";
  if (target.form) withdraw(target.form, target);
  if (!target.closest("[data-filter]")) return;
  clearTimeout(typing);
  typing = setTimeout(filter, 150, target.form);
});

document.addEventListener("click", ({ target }) => {
  const button = target.closest("button");
  if (button?.dataset.opens) open(document.getElementById(button.dataset.opens), JSON.parse(button.dataset.fills ?? "{}"));
  else if (button?.id === "menu") button.ariaExpanded = String(button.ariaExpanded !== "true");
  else if (button?.dataset.copy) copy(button);
  else if (button && "closes" in button.dataset) button.closest("dialog").close();
});

// Clear a closed dialog, so that a password or a value doesn't carry over to another user or topic.
document.addEventListener("close", ({ target }) => target.querySelector("form[action]")?.reset(), { capture: true });

document.addEventListener("keydown", (event) => {
  const search = document.querySelector("input[type=search]");
  if (event.key !== "/" || !search || event.target.matches("input, textarea, select")) return;
  event.preventDefault();
  search.focus();
});

addEventListener("pageshow", ({ persisted }) => persisted && location.reload());
localize(document);
document.querySelectorAll("[data-deferred]").forEach(loadDeferred);
if (updates) {
  updates.checked = !sessionStorage.paused;
  setTimeout(keepCurrent, UPDATE_MS);
}
