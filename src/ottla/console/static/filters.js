// Keeps a search's filters out of URLs, which end up in proxy logs and the browser's history. The filters are stored in
// `history.state`, which survives a reload and Back. A shared link carries them in its fragment, which no server sees.

/** Tells the server not to list unfiltered messages, because the page's script is about to send filters. */
const MARKER = "?filtered=yes";
const entry = () => `${location.pathname}${location.search}#${history.state?.filters}`;

/** Return this page's filters, as a query string. */
export function currentFilters() {
  return history.state?.filters ?? location.search.slice(1);
}

/** Go to a search as a new history entry. */
export function openSearch(path, filters) {
  history.pushState(filters ? { filters } : null, "", filters ? path + MARKER : path);
  scrollTo(0, 0);
  location.reload();
}

export function sharedLink(path, filters) {
  return `${location.origin}${path}${MARKER}#${filters || "order=newest"}`;
}

/** Move a shared search into `history.state`, from the fragment or from where it was saved during single sign-on. */
function takeFragment() {
  const fragment = location.hash.includes("=") ? location.hash.slice(1) : sessionStorage.getItem(location.pathname);
  if (!fragment) return;
  sessionStorage.removeItem(location.pathname);
  const query = location.search === MARKER ? "" : location.search.slice(1);
  history.replaceState({ filters: [query, fragment].filter(Boolean).join("&") }, "", location.pathname + MARKER);
}

takeFragment();
// If a link lacks the marker, the server has listed unfiltered messages. Remove them before the first paint.
if (history.state?.filters) document.getElementById("messages")?.remove();

const target = document.getElementById("shared");
if (target) {
  sessionStorage.setItem(target.pathname, history.state?.filters ?? "");
  location.replace(target.href);
}

const loaded = { entry: entry(), state: history.state };

addEventListener("popstate", () => {
  takeFragment();
  // A link within the page, such as "Skip to the content", adds an entry without any state.
  if (location.hash && location.search === MARKER && !history.state) history.replaceState(loaded.state, "");
  if (entry() !== loaded.entry) location.reload();
});

// The browser's history would record the fragment if we followed these links.
document.addEventListener("click", (event) => {
  const link = event.target.closest("a[data-search]");
  if (!link || event.ctrlKey || event.metaKey || event.shiftKey) return;
  event.preventDefault();
  openSearch(link.pathname, link.hash.slice(1));
});
