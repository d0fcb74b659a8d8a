// The staff's forms. They call the admissions service, and the board learns the result from its events.

import { translate } from "./language.js";

const INVALID = {
  patient: "An id can only have letters without accents, digits, spaces and . _ -",
  drug: "A drug can only have letters without accents, digits, spaces and . _ -",
  name: "Enter the patient's name.",
  born: "The date of birth must be between 1900 and today.",
};

/** Send a PUT request and return its result. Throws an error whose message is meant for the user. */
export async function put(url, body) {
  const options = { method: "PUT", headers: { "Content-Type": "application/json" }, body: JSON.stringify(body) };
  let response, result;
  try {
    response = await fetch(url, { ...options, signal: AbortSignal.timeout(10000) });
    result = await response.json();
  } catch {
    throw new Error("Admissions didn't respond. It is safe to try again.");
  }
  if (!response.ok) throw new Error(INVALID[result.detail[0]?.loc?.at(-1)] ?? result.detail);
  return result;
}

/** Call `action` with the form's fields when it is submitted, and show the text or the error that results. */
export function onSubmit(id, action) {
  const form = document.getElementById(id), button = form.querySelector("button");
  const output = form.closest("section").querySelector("output");
  form.oninput = () => (output.value = "");
  form.onsubmit = async (event) => {
    event.preventDefault();
    const fields = Object.fromEntries([...new FormData(form)].map(([name, value]) => [name, value.trim()]));
    button.disabled = true;
    try {
      const value = translate(await action(fields));
      Object.assign(output, { value, className: "" });
      form.reset();
      setTimeout(() => output.value === value && (output.value = ""), 10000);
    } catch (error) {
      Object.assign(output, { value: translate(error.message), className: "refused" });
    }
    button.disabled = false;
  };
}
