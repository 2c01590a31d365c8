// Replaces the content of the page every few seconds, and shows that a slow page is loading.
"use strict";
const every = 5000;
let isLoggedOut = false;

async function update() {
  const busy = document.querySelector("form.ask") || /INPUT|SELECT/.test(document.activeElement.tagName);
  const edited = [...document.querySelectorAll("form.question input")].some((i) => i.value !== i.defaultValue || i.checked !== i.defaultChecked) ||
    [...document.querySelectorAll("form.question select")].some((s) => s.selectedIndex !== Math.max(0, [...s.options].findIndex((o) => o.defaultSelected)));
  if (document.hidden || busy || edited || !getSelection().isCollapsed) return;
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
    const next = new DOMParser().parseFromString(await answer.text(), "text/html");
    if (!next.getElementById("main")) throw new Error(answer.statusText);
    const links = () => [...document.querySelectorAll("a, summary, figure")];
    const focused = links().indexOf(document.activeElement);
    const open = [...document.querySelectorAll("details[open]")].map((d) => d.id);
    document.body.replaceChildren(...next.body.childNodes);
    for (const id of open) document.getElementById(id)?.setAttribute("open", "");
    if (focused >= 0) links()[focused]?.focus({ preventScroll: true });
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
window.navigation?.addEventListener("navigateerror", endProgress);

(async () => {
  if (document.title.startsWith("Loading")) await update();
  if (document.querySelector(".pending")) await update();
  while (!isLoggedOut) {
    await new Promise((done) => setTimeout(done, every - performance.now() % every + 10));
    await update();
  }
})();
