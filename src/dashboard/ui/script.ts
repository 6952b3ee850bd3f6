/** Adds automatic refresh, the search shortcut and "select all". Everything else works without JavaScript. */
export const SCRIPT = `
const REFRESH_MS = 3000;
const TIMEOUT_MS = 30000;
const BACKOFF_FACTOR = 10;
const byId = (id) => document.getElementById(id);
const content = byId("content");
const toggle = byId("live");

addEventListener("keydown", (event) => {
  if (event.key !== "/" || event.target.matches("input:not([type=checkbox]), select")) return;
  event.preventDefault();
  byId("search")?.focus();
});

document.documentElement.classList.add("script");
content.addEventListener("input", ({ target }) => {
  const [all, rows] = [byId("select-all"), [...content.querySelectorAll("[name=delivery]")]];
  if (!all) return;
  if (target === all) for (const row of rows) row.checked = all.checked;
  all.checked = rows.every((row) => row.checked);
  all.indeterminate = !all.checked && rows.some((row) => row.checked);
});

function isEdited(control) {
  if (control.type === "checkbox") return control.checked;
  if (control.matches(":focus")) return true;
  return control.value !== (control.defaultValue ?? control.querySelector("[selected]")?.value ?? "");
}

// A refresh would discard the operator's input, or move rows under their selection.
const isEditing = () => [...content.querySelectorAll("input, select")].some(isEdited);
const isLive = () => toggle.ariaPressed === "true";
const shouldRefresh = () =>
  isLive() && !document.hidden && !String(getSelection()) && !content.matches(":active") && !isEditing();

function replaceContent(next) {
  for (const { id, open } of content.querySelectorAll("details")) next.getElementById(id)?.toggleAttribute("open", open);
  const identity = (element) => element.getAttribute("href") ?? element.value ?? element.parentElement.id;
  const focused = content.querySelector(":focus");
  const similar = () => [...content.querySelectorAll("a, summary, button, input")].filter((one) => identity(one) === identity(focused));
  const index = focused && similar().indexOf(focused);
  const offsets = [...content.querySelectorAll(".scroll")].map((one) => one.scrollLeft);
  content.replaceChildren(...next.getElementById("content").childNodes);
  content.querySelectorAll(".scroll").forEach((one, n) => one.scrollLeft = offsets[n] ?? 0);
  if (focused) (similar()[index] ?? content).focus({ preventScroll: true });
}

async function refresh() {
  const startedAt = performance.now();
  try {
    toggle.classList.toggle("held", isEditing());
    toggle.title = isEditing() ? "Waiting while you select or type" : "Refresh automatically";
    if (!shouldRefresh()) return;
    const response = await fetch(location.href, { redirect: "error", signal: AbortSignal.timeout(TIMEOUT_MS) });
    const next = new DOMParser().parseFromString(await response.text(), "text/html");
    if (response.ok && shouldRefresh()) replaceContent(next);
    byId("stale").hidden = response.ok;
  } catch {
    byId("stale").hidden = false;
  } finally {
    // A slow page must not keep the database busy. The cap excludes time in which the computer slept.
    const elapsedMs = Math.min(performance.now() - startedAt, TIMEOUT_MS);
    setTimeout(refresh, Math.max(REFRESH_MS, elapsedMs * BACKOFF_FACTOR));
  }
}

if (document.querySelector("main.live")) {
  toggle.disabled = false;
  toggle.ariaPressed = sessionStorage.owedLive ?? "true";
  toggle.addEventListener("click", () => sessionStorage.owedLive = toggle.ariaPressed = String(!isLive()));
  setTimeout(refresh, REFRESH_MS);
}
`;
