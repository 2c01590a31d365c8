// Replaces the content of the page every few seconds. Nothing else needs a script.
"use strict";
const every = 5000;

async function update() {
  const busy = document.querySelector("form.ask") || /INPUT|SELECT/.test(document.activeElement.tagName);
  const edited = [...document.querySelectorAll("form.question input")].some((i) => i.value !== i.defaultValue) ||
    [...document.querySelectorAll("form.question select")].some((s) => s.selectedIndex !== Math.max(0, [...s.options].findIndex((o) => o.defaultSelected)));
  if (document.hidden || busy || edited) return;
  const offline = document.getElementById("offline");
  try {
    const answer = await fetch(location.href, { signal: AbortSignal.timeout(65000) });
    const next = new DOMParser().parseFromString(await answer.text(), "text/html");
    const links = () => [...document.querySelectorAll("a, summary")];
    const focused = links().indexOf(document.activeElement);
    const open = [...document.querySelectorAll("details[open]")].map((d) => d.id);
    document.body.replaceChildren(...next.body.childNodes);
    for (const id of open) document.getElementById(id)?.setAttribute("open", "");
    if (focused >= 0) links()[focused]?.focus({ preventScroll: true });
  } catch {
    offline.hidden = false;
  }
}

(async () => {
  for (;;) {
    await new Promise((done) => setTimeout(done, every));
    await update();
  }
})();
