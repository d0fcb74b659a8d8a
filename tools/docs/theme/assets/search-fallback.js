// Ranks sections by any word of a query, for questions that no section matches completely.
// This is only a fallback: when a section does contain every word, the theme's search ranks it better.
const FALLBACK_RESULTS_MAX = 30;
let fallbackIndex = null;

/** Build the index on first use, because most searches never need it. `make site` provides MiniSearch. */
function buildFallbackIndex(sections) {
  importScripts("minisearch/index.js");
  const withoutTags = (html) => html.replace(/<[^>]*>/g, " ");
  const index = new MiniSearch({ fields: ["title", "path", "text"] });
  sections.forEach(({ title, path, text }, id) => {
    index.add({ id, title: withoutTags(title), path: path?.join(" "), text: withoutTags(text) });
  });
  return index;
}

/** Return the best sections in the theme's result format. `weightOf(id)` scales a section's score. */
function searchAnyWord(sections, input, weightOf) {
  fallbackIndex ??= buildFallbackIndex(sections);
  const results = fallbackIndex.search(input, {
    boost: { title: 2 },
    boostDocument: weightOf,
    prefix: (word) => word.length > 3,
    fuzzy: (word) => (word.length > 4 ? 0.2 : false),
  });
  return results.slice(0, FALLBACK_RESULTS_MAX).map(({ id }) => ({ id, matches: [] }));
}
