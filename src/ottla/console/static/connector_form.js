// Builds a connector's JSON configuration from the form, both for submitting it and for the JSON view.

const form = document.getElementById("connector-form");
const { name, additional } = form.elements;

/** Return each additional setting as [name, value], or undefined for a line that isn't name=value. */
function additionalSettings() {
  const lines = additional.value.split("\n").map((line) => line.trim());
  return lines.filter(Boolean).map((line) => line.match(/^([^=]+?)\s*=\s*(.*)$/)?.slice(1));
}

function configuration() {
  const filled = [...form.querySelectorAll("[data-field]")].filter((input) => input.value && input !== name);
  const settings = [
    ["connector.class", form.dataset.plugin],
    ...filled.map((input) => [input.dataset.field, input.value]),
    ...additionalSettings().filter(Boolean),
  ];
  return JSON.stringify(Object.fromEntries(settings), null, 2);
}

additional.addEventListener("input", () => {
  additional.setCustomValidity(additionalSettings().every(Boolean) ? "" : additional.dataset.invalid);
});

// The server saves only the differences from the initial values, so untouched secrets are kept.
const shown = configuration();

form.addEventListener("formdata", ({ formData }) => {
  formData.set("shown", shown);
  formData.set("config", configuration());
});

document.querySelector("[data-opens=create]")?.addEventListener("click", (event) => {
  if (!additional.reportValidity()) return event.stopPropagation();
  const jsonView = document.querySelector("#create form").elements;
  jsonView.name.value = name.value;
  jsonView.config.value = configuration();
});
