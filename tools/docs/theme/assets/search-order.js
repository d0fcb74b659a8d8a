// Runs the theme's search worker, and moves generated references and the other language to the end of its results.
// The theme has no setting for this. main.html passes the options in this script's address.
const options = new URLSearchParams(location.search);
const isSpanishReader = options.get("language") === "es";
const references = options.get("references").split(",");
const [INDEX, QUERY, RESULT] = [0, 2, 3]; // types of the worker's messages
const PAGE_SIZE = 10;

importScripts(options.get("worker"));
const search = self.onmessage;
const respond = self.postMessage.bind(self);
let ranks = []; // for each section of the site; lower ranks are shown first
let query = null;

function rank(section) {
  const isBelow = (path) => section.location.startsWith(new URL(`../${path}/`, location).href);
  const isOtherLanguage = isBelow("es") !== isSpanishReader;
  return 2 * isOtherLanguage + references.some(isBelow);
}

self.onmessage = ({ data: message }) => {
  if (message.type === INDEX) ranks = message.data.items.map(rank);
  if (message.type !== QUERY) return search({ data: message });
  query = message.data;
  search({ data: { type: QUERY, data: { ...query, page: undefined } } });
};

self.postMessage = (message) => {
  if (message.type !== RESULT) return respond(message);
  const { items, pagination } = message.data;
  if (pagination.next) {
    // Only the first page came. Ask for all results, to sort them.
    const page = { id: pagination.next.id, from: 0, size: pagination.total };
    return search({ data: { type: QUERY, data: { ...query, page } } });
  }
  const from = query.page?.from ?? 0;
  const pageAt = (start) => (start >= 0 && start < items.length ? { from: start, size: PAGE_SIZE } : undefined);
  const data = {
    ...message.data,
    items: items.toSorted((a, b) => ranks[a.id] - ranks[b.id]).slice(from, from + PAGE_SIZE),
    pagination: { total: items.length, prev: pageAt(from - PAGE_SIZE), next: pageAt(from + PAGE_SIZE) },
  };
  respond({ type: RESULT, data });
};
