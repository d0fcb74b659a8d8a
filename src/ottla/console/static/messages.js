// Fetches the next steps of a message list, search, live view or export. The server is stateless, so each step passes a
// cursor.

// Use exactly the same URL as the page does, or the browser would run console.js twice.
const { load, note, request } = await import(`./console.js${new URL(import.meta.url).search}`);

const POLL_MS = 1000;
const LIVE_ROWS_MAX = 300;
const byId = (id) => document.getElementById(id);
const offline = () => ({ error: document.body.dataset.offline });
const isLive = Boolean(document.querySelector("[data-follows]"));
let reading;
let count = 0;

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
    const body = new URLSearchParams({ cursor: byId("state").dataset.cursor, limit: isLive ? "" : wanted });
    const { page, error } = await load(location.href, { method: "POST", body, signal }).catch(offline);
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
  let [cursor, total, size] = ["", 0, 0];
  save.textContent = save.dataset.running;
  save.onclick = () => (exporting.abort(), (save.textContent = save.dataset.done), download(parts, name));
  dialog.onclose = () => exporting.abort();
  dialog.querySelector("progress").value = 0;
  byId("export-notices").replaceChildren();
  byId("exported").textContent = counted(0);
  dialog.showModal();
  try {
    do {
      const body = new URLSearchParams({ cursor });
      const headers = { "X-Ottla-Script": "1" };
      const response = await request(url + location.search, { method: "POST", headers, body, signal: exporting.signal });
      if (!response.ok) return byId("export-notices").append(note((await response.json()).message));
      const bytes = new Uint8Array(await response.arrayBuffer());
      const start = bytes.indexOf(10) + 1;
      const state = JSON.parse(new TextDecoder().decode(bytes.subarray(0, start)));
      parts.push(new Blob([bytes.subarray(start)]));
      size += parts.at(-1).size;
      cursor = state.cursor;
      dialog.querySelector("progress").value = state.progress;
      byId("exported").textContent = counted((total += state.count));
      addNotices(byId("export-notices"), state.notices.map(note));
    } while (cursor && size < Number(dialog.dataset.bytesMax));
    if (cursor) byId("export-notices").append(note(dialog.dataset.tooLarge));
    save.click();
  } catch {
    if (!exporting.signal.aborted) byId("export-notices").append(note(offline().error));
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
  form.addEventListener("formdata", ({ formData }) => {
    for (const [name] of [...formData]) if (!formData.getAll(name).some(Boolean)) formData.delete(name);
  });
  form.addEventListener("input", ({ target }) => {
    const { since, until, exclude, order } = form.elements;
    const isTopic = Boolean(target.closest("#topic-choices"));
    if (isTopic) chooseTopic(exclude, target);
    if (target.name === "period") since.value = until.value = "";
    if (target === since) for (const preset of form.querySelectorAll("[name=period]")) preset.checked = false;

    if (isTopic || target.name === "order" || target.name === "period") form.requestSubmit();
    else if (target.value && (target === since || target.name === "offset")) order.value = "oldest";
  });
}

document.addEventListener("click", ({ target }) => target.dataset.download && downloadMessage(target));
if (byId("search")) prepareSearch(byId("search"));
if (byId("messages")) {
  const pageRows = Number(byId("messages").dataset.rows);
  count = byId("rows").children.length;
  byId("stop").onclick = stop;
  byId("more").onclick = (event) => (event.preventDefault(), read(pageRows));
  byId("export")?.addEventListener("click", ({ target }) => exportAll(target.dataset));
  byId("rows").addEventListener("click", ({ target }) => {
    const row = target.closest(".row");
    if (row && !target.closest("a") && (target.matches(".toggle") || getSelection().isCollapsed)) toggle(row);
  });
  read(pageRows - count);
}
