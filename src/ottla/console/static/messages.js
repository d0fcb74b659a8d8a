// Fetches the next steps of a message list, search, live view or export. The server is stateless, so each step passes a
// cursor.

// Use exactly the same URL as the page does, or the browser would run console.js twice.
const { load, note, request } = await import(`./console.js${new URL(import.meta.url).search}`);
const { currentFilters, openSearch, sharedLink } = await import(`./filters.js${new URL(import.meta.url).search}`);

const POLL_MS = 1000;
const LIVE_ROWS_MAX = 300;
const byId = (id) => document.getElementById(id);
const offline = () => ({ error: document.body.dataset.offline });
let isLive;
let reading;
let count = 0;
/** The position before the first row. An export starts here, so that it covers the same messages as the list. */
let firstCursor;

function withFilters(fields) {
  return new URLSearchParams([...new URLSearchParams(currentFilters()), ...Object.entries(fields)]);
}

function counted(number) {
  const [one, many] = byId("count").dataset.texts.split("|");
  return number === 1 ? one : many.replace("#", number.toLocaleString(document.documentElement.lang));
}

function addNotices(box, notices) {
  const known = [...box.children].map((notice) => notice.textContent);
  box.append(...notices.filter((notice) => !known.includes(notice.textContent)));
}

/** Keep reading until a page's worth of rows has been added, the range is exhausted, or the user clicks Stop. */
async function read(wanted) {
  const { signal } = (reading = new AbortController());
  const hadFocus = document.activeElement === byId("more");
  showRunning(true);
  if (hadFocus) byId("stop").focus({ preventScroll: true });
  while (!signal.aborted && (isLive || (wanted > 0 && remaining()))) {
    if (isLive && !remaining()) await new Promise((resolve) => setTimeout(resolve, POLL_MS));
    if (isLive && document.hidden && !remaining()) continue;
    const body = withFilters({ cursor: byId("state").dataset.cursor, limit: isLive ? "" : wanted });
    const { page, error } = await load(location.pathname, { method: "POST", body, signal }).catch(offline);
    if (signal.aborted) return;
    byId("failure")?.remove();
    if (!error) wanted -= addStep(page);
    else byId("notices").append(Object.assign(note(error), { id: "failure" }));
    if (error && !isLive) break;
    if (error) await new Promise((resolve) => setTimeout(resolve, POLL_MS));
  }
  if (!signal.aborted) showRunning(false);
}

function remaining() {
  return Number(byId("state").dataset.remaining);
}

function addStep(page) {
  const rows = [...page.getElementById("rows").children];
  if (isLive) {
    byId("rows").prepend(...rows);
    while (byId("rows").children.length > LIVE_ROWS_MAX) byId("rows").lastElementChild.remove();
    const current = page.getElementById("notices").textContent;
    for (const notice of byId("notices").querySelectorAll("p:not([data-lasting])")) if (!current.includes(notice.textContent)) notice.remove();
  } else byId("rows").append(...rows);
  addNotices(byId("notices"), [...page.getElementById("notices").children]);
  if (page.getElementById("topic-choices")) byId("topic-choices").replaceWith(page.getElementById("topic-choices"));
  byId("state").replaceWith(page.getElementById("state"));
  firstCursor ||= byId("state").dataset.first;
  byId("progress").value = byId("state").dataset.progress;
  if (rows.length) byId("count").textContent = counted((count += rows.length));
  byId("list").hidden = !count;
  byId("nothing").hidden = count > 0 || (!isLive && remaining() > 0);
  return rows.length;
}

function showRunning(isRunning) {
  const hadFocus = document.activeElement === byId("stop");
  byId("stop").hidden = !isRunning;
  byId("progress").hidden = !isRunning || isLive;
  byId("more").hidden = isRunning || !(isLive || remaining());
  if (hadFocus && !isRunning) byId("more").focus({ preventScroll: true });
}

function stop() {
  reading?.abort();
  showRunning(false);
}

/** Expand or collapse the full message below its row. */
async function toggle(row) {
  const button = row.querySelector(".toggle");
  const isOpen = button.ariaExpanded === "true";
  button.ariaExpanded = String(!isOpen);
  if (isOpen) return row.nextElementSibling.remove();
  if (isLive) stop(); // otherwise new rows would push the message out of view
  const opened = Object.assign(document.createElement("tr"), { className: "opened" });
  const cell = Object.assign(opened.insertCell(), { colSpan: row.cells.length, textContent: "…" });
  row.after(opened);
  const { page, error } = await load(row.querySelector("a").href).catch(offline);
  const message = error ? note(error) : page.getElementById("message");
  message.removeAttribute("id");
  cell.replaceChildren(message);
}

/** Export messages by collecting each step in a blob. Browsers limit blob storage, so large exports are cut short. */
async function exportAll({ url, name }) {
  const [dialog, save, parts, exporting] = [byId("exporting"), byId("save"), [], new AbortController()];
  const [outcome, notices] = [byId("export-outcome"), byId("export-notices")];
  let [cursor, total, size] = [firstCursor || "start", 0, 0];

  function finish() {
    exporting.abort();
    outcome.textContent = outcome.dataset[cursor ? "stopped" : notices.children.length ? "warned" : "complete"];
    save.textContent = save.dataset.done;
  }

  outcome.textContent = outcome.dataset.running;
  save.textContent = save.dataset.running;
  save.onclick = () => (finish(), download(parts, `${name}${cursor ? "-incomplete" : ""}.jsonl`));
  dialog.onclose = () => exporting.abort();
  dialog.querySelector("progress").value = 0;
  // The first step's notices, such as an unavailable partition, apply to everything that starts from its cursor.
  notices.replaceChildren(...[...byId("notices").querySelectorAll(".warn")].map((notice) => notice.cloneNode(true)));
  byId("exported").textContent = counted(0);
  dialog.showModal();
  try {
    do {
      const options = { method: "POST", headers: { "X-Ottla-Script": "1" }, signal: exporting.signal };
      const response = await request(url, { ...options, body: withFilters({ cursor }) });
      if (!response.ok) return notices.append(note((await response.json()).message)), finish();
      const bytes = new Uint8Array(await response.arrayBuffer());
      const start = bytes.indexOf(10) + 1;
      const state = JSON.parse(new TextDecoder().decode(bytes.subarray(0, start)));
      parts.push(new Blob([bytes.subarray(start)]));
      size += parts.at(-1).size;
      cursor = state.cursor;
      dialog.querySelector("progress").value = state.progress;
      byId("exported").textContent = counted((total += state.count));
      addNotices(notices, state.notices.map(note));
    } while (cursor && size < Number(dialog.dataset.bytesMax));
    if (cursor) notices.append(note(dialog.dataset.tooLarge));
    save.click();
  } catch {
    if (!exporting.signal.aborted) notices.append(note(offline().error)), finish();
  }
}

/** Copy a link to this search. Browsers only offer the clipboard over HTTPS, so otherwise show the link. */
async function share({ target: button }) {
  const link = sharedLink(button.dataset.path, byId("state").dataset.shared);
  try {
    await navigator.clipboard.writeText(link);
    button.textContent = document.body.dataset.copied;
  } catch {
    const box = Object.assign(document.createElement("input"), { value: link, readOnly: true, ariaLabel: button.dataset.prompt });
    button.replaceWith(box);
    box.focus();
    box.select();
  }
}

/** Download one message. This is a POST rather than a link, so that other sites can't trigger it. */
async function downloadMessage(button) {
  byId("refusal")?.remove();
  const refuse = (text) => button.parentElement.before(Object.assign(note(text), { id: "refusal" }));
  try {
    const response = await request(button.dataset.download, { method: "POST", headers: { "X-Ottla-Script": "1" } });
    if (!response.ok) return refuse((await response.json()).message);
    const [, name] = response.headers.get("Content-Disposition").match(/filename="(.*)"/);
    download([await response.blob()], name);
  } catch {
    refuse(offline().error);
  }
}

function download(parts, name) {
  const href = URL.createObjectURL(new Blob(parts));
  Object.assign(document.createElement("a"), { href, download: name }).click();
  setTimeout(URL.revokeObjectURL, 60_000, href);
}

/**
 * Update the `exclude` filter. When a topic is ticked again, a pattern might still exclude it, so replace the patterns
 * with explicit names.
 */
function chooseTopic(exclude, box) {
  const unticked = [...byId("topic-choices").querySelectorAll("input:not(:checked)")].map(({ value }) => value);
  exclude.value = (box.checked ? unticked : [exclude.value, box.value]).filter(Boolean).join(",");
}

function prepareSearch(form) {
  form.addEventListener("submit", (event) => {
    event.preventDefault();
    const filled = [...new FormData(form)].filter(([, value]) => value);
    openSearch(form.getAttribute("action"), String(new URLSearchParams(filled)));
  });
  form.addEventListener("input", ({ target }) => {
    const { since, until, exclude, order } = form.elements;
    const isTopic = Boolean(target.closest("#topic-choices"));
    if (isTopic) chooseTopic(exclude, target);
    if (target.name === "period" && since.value) since.value = until.value = "";
    if (target === since) for (const preset of form.querySelectorAll("[name=period]")) preset.checked = false;

    if (isTopic || target.name === "order" || target.name === "period") form.requestSubmit();
    else if (target.value && (target === since || target.name === "offset")) order.value = "oldest";
  });
}

/** Replace the page with the one for the filters in `history.state`, which only the browser knows. */
async function loadFiltered() {
  const main = byId("main");
  main.inert = true; // anything typed now would be lost
  const { page, error } = await load(location.pathname, { method: "POST", body: withFilters({}) }).catch(offline);
  main.inert = false;
  if (page?.getElementById("search")) main.replaceChildren(...page.getElementById("main").childNodes);
  else main.append(note(error));
}

/** Remember how far the list goes, so that Back can read the same rows again. The rows themselves are never stored. */
function rememberPlace() {
  if (isLive || !firstCursor) return;
  const parts = Object.fromEntries(["notices", "topic-choices"].filter(byId).map((id) => [id, byId(id).outerHTML]));
  history.replaceState({ ...history.state, place: { firstCursor, count, scrollY, parts } }, "");
}

async function returnTo(place) {
  history.replaceState({ ...history.state, place: null }, ""); // a reload should show the newest messages
  for (const [id, html] of Object.entries(place.parts)) byId(id).outerHTML = html;
  byId("failure")?.remove();
  byId("rows").replaceChildren();
  count = 0;
  firstCursor = place.firstCursor;
  Object.assign(byId("state").dataset, { cursor: firstCursor, remaining: 1 });
  await read(place.count);
  scrollTo(0, place.scrollY);
}

function prepareList(place) {
  const pageRows = Number(byId("messages").dataset.rows);
  isLive = "follows" in byId("messages").dataset;
  count = byId("rows").children.length;
  firstCursor = byId("state").dataset.first;
  byId("stop").onclick = stop;
  byId("more").onclick = (event) => (event.preventDefault(), read(pageRows));
  byId("share").onclick = share;
  byId("export")?.addEventListener("click", ({ target }) => exportAll(target.dataset));
  byId("rows").addEventListener("click", ({ target }) => {
    const row = target.closest(".row");
    if (target.closest("a")) rememberPlace();
    else if (row && (target.matches(".toggle") || getSelection().isCollapsed)) toggle(row);
  });
  if (place) returnTo(place);
  else read(pageRows - count);
}

document.addEventListener("click", ({ target }) => target.dataset.download && downloadMessage(target));
// Read this before waiting: after a quick Back, `history.state` belongs to the page that is about to load.
const place = history.state?.place;
if (byId("search") && history.state?.filters) await loadFiltered();
else byId("no-filters")?.removeAttribute("hidden");
if (byId("search")) prepareSearch(byId("search"));
if (byId("messages")) prepareList(place);
