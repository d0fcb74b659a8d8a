// Translates the page into English or Spanish, according to `?lang=` or the browser's preferences.

const wishes = [new URLSearchParams(location.search).get("lang") ?? "", ...navigator.languages];
export const language = wishes.map((tag) => tag.split("-")[0]).find((code) => ["en", "es"].includes(code)) ?? "en";

// In the catalogue, {} matches any value. The first matching entry wins.
const catalogue = language === "es" ? await (await fetch("spanish.json")).json() : {};
const entries = Object.entries(catalogue).map(([english, translation]) =>
  [new RegExp(`^${english.replace(/[.()?*+]/g, "\\$&").replaceAll("{}", "(.*)")}$`, "s"), translation]);

/** Translate a string, or return it unchanged if there is no translation. */
export function translate(text) {
  const entry = entries.find(([pattern]) => pattern.test(text));
  return entry ? text.replace(...entry) : text;
}

document.documentElement.lang = language;
for (const element of document.querySelectorAll("title, h1, h2, a, form span, form button")) element.textContent = translate(element.textContent);
for (const name of ["title", "aria-label"]) {
  for (const element of document.querySelectorAll(`[${name}]`)) element.setAttribute(name, translate(element.getAttribute(name)));
}
