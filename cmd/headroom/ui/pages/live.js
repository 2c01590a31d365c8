// Replaces the content of the page every few seconds, and shows that a slow page is loading.
"use strict";
const every = 5000;
const isStatic = "static" in document.currentScript.dataset; // the data of an assessment never changes
let isLoggedOut = false;

// nameElement says what an element is and does, wherever it stands in the page.
function nameElement(e) {
  const target = e.getAttribute("href") ?? e.getAttribute("action") ?? e.dataset.name ?? e.closest("details")?.id;
  const fields = e.matches("form") ? [...e.elements].filter((f) => f.type !== "hidden").map((f) => f.name) : [];
  const token = e.form?.elements.form?.value;
  return JSON.stringify([e.tagName, e.id, target, [...new Set(fields)], token, e.matches("button") && e.textContent]);
}

// findTwin returns the element of the next page that is the same as one of this page, if there is one.
function findTwin(element, next) {
  const name = nameElement(element);
  const listAlike = (page) => [...page.querySelectorAll(element.localName)].filter((e) => nameElement(e) === name);
  const twins = listAlike(next);
  return twins[listAlike(document).indexOf(element)] ?? twins[0];
}

function isEdited(field) {
  if (field.matches("select")) return field.selectedIndex !== Math.max(0, [...field.options].findIndex((o) => o.defaultSelected));
  return field.matches("input") && (field.value !== field.defaultValue || field.checked !== field.defaultChecked);
}

// replaceAround replaces all of the page but one element. That stays attached, and so keeps its caret and open list.
// It returns false if the element would have other ancestors.
function replaceAround(kept, twin) {
  const listLevels = (e) => (e.matches("body") ? [] : [e, ...listLevels(e.parentElement)]);
  const [levels, nextLevels] = [listLevels(kept), listLevels(twin)];
  if (levels.length !== nextLevels.length) return false;

  levels.forEach((level, i) => {
    const nodes = [...nextLevels[i].parentNode.childNodes];
    const place = nodes.indexOf(nextLevels[i]);
    for (const node of [...level.parentNode.childNodes]) if (node !== level) node.remove();
    level.before(...nodes.slice(0, place));
    level.after(...nodes.slice(place + 1));
  });
  return true;
}

// replaceContent keeps the forms that are in use, the open details and the focus. It returns false, and changes nothing,
// if the next page has no place for such a form. The focus is dropped if its element is gone.
function replaceContent(next) {
  const focused = document.activeElement;
  const isInUse = (form) => form.method === "get" && (form.contains(focused) || [...form.elements].some(isEdited));
  const twins = new Map([...document.forms].filter(isInUse).map((form) => [form, findTwin(form, next)]));
  if ([...twins.values()].includes(undefined)) return false;

  const nextFocused = focused === document.body ? undefined : findTwin(focused, next);
  const focusedForm = [...twins.keys()].find((form) => form.contains(focused));
  for (const details of document.querySelectorAll("details[id]")) next.getElementById(details.id)?.toggleAttribute("open", details.open);
  for (const [form, twin] of twins) if (form !== focusedForm) twin.replaceWith(form);
  if (focusedForm && replaceAround(focusedForm, twins.get(focusedForm))) return true;

  twins.get(focusedForm)?.replaceWith(focusedForm);
  document.body.replaceChildren(...next.body.childNodes);
  (focusedForm ? focused : nextFocused)?.focus({ preventScroll: true });
  return true;
}

// noteScrolling returns a function that scrolls the wide tables of the next page as far as those of this one.
function noteScrolling() {
  const listTables = () => [...document.querySelectorAll("table")].map((table) => [table, table.parentElement]).flat();
  const offsets = listTables().map((e) => e.scrollLeft);
  return () => listTables().forEach((e, i) => offsets[i] && (e.scrollLeft = offsets[i]));
}

// A question stays as it was read. An update would also swallow a click that has begun, or clear a selection.
const isBusy = () => document.querySelector(".ask, a:active, button:active") || !getSelection().isCollapsed;

async function update() {
  if (document.hidden || isBusy()) return;
  const wasPlaceholder = document.title.startsWith("Loading");
  const offline = document.getElementById("offline");
  try {
    const headers = wasPlaceholder ? { "Headroom-First-View": "1" } : {};
    const answer = await fetch(location.origin + location.pathname + location.search, { headers, signal: AbortSignal.timeout(65000) });
    if (answer.status === 401) { // the login was removed; further requests would count as failed logins
      isLoggedOut = true;
      document.body.replaceChildren("Your login is no longer valid. Reload the page to log in again.");
      return;
    }
    if (answer.redirected) { // to a question
      if (wasPlaceholder) location.replace(answer.url);
      return;
    }
    const next = new DOMParser().parseFromString(await answer.text(), "text/html");
    if (!next.getElementById("main")) throw new Error(answer.statusText);
    if (isBusy()) return;
    const restoreScrolling = noteScrolling();
    if (!replaceContent(next)) throw new Error("the input would be lost");
    restoreScrolling();
    document.title = next.title;
    if (wasPlaceholder) document.getElementById(location.hash.slice(1))?.scrollIntoView();
    dispatchEvent(new Event("pageupdate"));
  } catch {
    offline.hidden = false;
  }
}

const progress = Object.assign(document.createElement("p"), { id: "loading", role: "status" });
let progressTimer;

function endProgress() {
  clearInterval(progressTimer);
  progress.remove();
}

// The browser shows this page until the next one has arrived. The server gives up after a minute.
function showProgress() {
  endProgress();
  let seconds = 0;
  progressTimer = setInterval(() => {
    progress.textContent = `Asking the hosts… ${++seconds} s`;
    document.body.append(progress);
    if (seconds > 65) endProgress();
  }, 1000);
}

addEventListener("submit", showProgress);
addEventListener("click", (e) => {
  const opensElsewhere = e.ctrlKey || e.metaKey || e.shiftKey || e.altKey;
  if (!opensElsewhere && e.target.closest("a[href^='/']:not([download])")) showProgress();
});
for (const event of ["pagehide", "popstate"]) addEventListener(event, endProgress);
addEventListener("pageshow", (e) => e.persisted && location.reload()); // Back must not show an answered question
window.navigation?.addEventListener("navigateerror", endProgress);

(async () => {
  if (document.title.startsWith("Loading")) await update();
  if (document.querySelector("p.pending")) await update();
  while (!isLoggedOut && (!isStatic || document.title.startsWith("Loading") || document.querySelector("p.pending"))) {
    await new Promise((done) => setTimeout(done, every - performance.now() % every + 10));
    await update();
  }
})();
