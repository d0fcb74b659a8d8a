// Runs the theme's search worker, and moves generated references and the other language to the end of its results.
// It also reduces a question to its keywords, because the worker finds only sections that have all words of a query.
// The theme has no settings for this. main.html passes the options in this script's address.
const options = new URLSearchParams(location.search);
const isSpanishReader = options.get("language") === "es";
const references = options.get("references").split(",");
const [INDEX, QUERY, RESULT] = [0, 2, 3]; // types of the worker's messages
const PAGE_SIZE = 10;
const STOP_WORDS = new Set(
  `a all an and are between can do does for from get how i if in is it kafka my of on or see should the there to use vs
  what when which why with al como con cual de del el en entre es hago hay la las los mi o para por puede puedo que se
  si son un una y`.split(/\s+/),
);

importScripts(options.get("worker"), "search-fallback.js");
const search = self.onmessage;
const respond = self.postMessage.bind(self);
let sections = [];
let ranks = []; // for each section of the site; lower ranks are shown first
let headings = []; // the words of each section's heading
let query = null;
let firstPage = []; // the worker's first results for the query, if it has more than one page

/** Replace accents and question marks. The length stays, because highlights are positions in the original string. */
function plain(text) {
  return text.replace(/[áéíóú]/gi, (letter) => letter.normalize("NFD")[0]).replace(/[¿?]/g, " ");
}

function wordsOf(text) {
  return plain(text).toLowerCase().match(/[^\s,]+/g) ?? [];
}

/** Drop stop words and plural endings, unless a heading has all words. The worker matches prefixes. */
function keywords(input) {
  const words = wordsOf(input);
  const kept = words.filter((word) => !STOP_WORDS.has(word)).map((word) => word.replace(/(\w{4})s$/, "$1"));
  const isHeading = headings.some((heading) => words.every((word) => heading.includes(word)));
  return (isHeading || !kept.length ? words : kept).join(" ");
}

function prepareIndex(items) {
  sections = items;
  ranks = sections.map(rank);
  headings = sections.map((section) => wordsOf(section.title));
  for (const section of sections) Object.assign(section, { title: plain(section.title), text: plain(section.text) });
}

function rank(section) {
  const isBelow = (path) => section.location.startsWith(new URL(`../${path}/`, location).href);
  const isOtherLanguage = isBelow("es") !== isSpanishReader;
  return 2 * isOtherLanguage + references.some(isBelow);
}

/** Order the worker's results, or fall back to any word if it found nothing. */
function ordered(found) {
  if (found.length || !query.input) return found.toSorted((a, b) => ranks[a.id] - ranks[b.id]);
  // Almost every section contains some word of a question, so a strict order would bury good answers.
  return searchAnyWord(sections, query.input, (id) => 1 / (1 + ranks[id]));
}

self.onmessage = ({ data: message }) => {
  if (message.type === INDEX) prepareIndex(message.data.items);
  if (message.type !== QUERY) return search({ data: message });
  query = { ...message.data, input: keywords(message.data.input) };
  firstPage = [];
  search({ data: { type: QUERY, data: { ...query, page: undefined } } });
};

self.postMessage = (message) => {
  if (message.type !== RESULT) return respond(message);
  const { pagination } = message.data;
  if (pagination.next) {
    // Sorting needs all results. Request only the rest, because returning a result twice corrupts its highlights.
    firstPage = message.data.items;
    const page = { ...pagination.next, size: pagination.total };
    return search({ data: { type: QUERY, data: { ...query, page } } });
  }
  const items = ordered([...firstPage, ...message.data.items]);
  const from = query.page?.from ?? 0;
  const pageAt = (start) => (start >= 0 && start < items.length ? { from: start, size: PAGE_SIZE } : undefined);
  const data = {
    ...message.data,
    items: items.slice(from, from + PAGE_SIZE),
    pagination: { total: items.length, prev: pageAt(from - PAGE_SIZE), next: pageAt(from + PAGE_SIZE) },
  };
  respond({ type: RESULT, data });
};
