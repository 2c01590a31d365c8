// Shows the values of a chart under the pointer, or at a step that the arrow keys choose.
"use strict";
const charts = "figure[data-values]";
let reading = null; // the name of a chart and a step, which outlast an update of the page

function showReading() {
  for (const chart of document.querySelectorAll(charts)) {
    const values = chart.dataset.values.split("\n");
    const isRead = reading?.name === chart.dataset.name;
    const cursor = chart.querySelector(".cursor");
    cursor.setAttribute("visibility", isRead ? "visible" : "hidden");
    chart.querySelector("output").textContent = isRead ? values[reading.step] : "";
    if (!isRead) continue;

    const x = `${(100 * (reading.step + 0.5)) / values.length}%`;
    cursor.setAttribute("x1", x);
    cursor.setAttribute("x2", x);
  }
}

// chooseStep takes a function that returns the step, given their number.
function chooseStep(chart, findStep) {
  const count = chart?.dataset.values.split("\n").length;
  reading = chart ? { name: chart.dataset.name, step: Math.max(0, Math.min(count - 1, Math.floor(findStep(count)))) } : null;
  showReading();
}

function followPointer(e) {
  const chart = e.target.closest?.(charts);
  if (!chart && document.activeElement.matches(charts)) return;

  const box = chart?.querySelector(".timeline").getBoundingClientRect();
  chooseStep(chart, (count) => (count * (e.clientX - box.left)) / box.width);
}

addEventListener("pointermove", followPointer);
addEventListener("pointerdown", followPointer);
addEventListener("focusin", (e) => {
  if (e.target.matches(charts) && reading?.name !== e.target.dataset.name) chooseStep(e.target, (count) => count / 2);
});
addEventListener("keydown", (e) => {
  const distance = { ArrowLeft: -1, ArrowRight: 1, PageUp: -12, PageDown: 12, Home: -Infinity, End: Infinity }[e.key];
  if (!distance || !e.target.matches(charts)) return;

  e.preventDefault();
  chooseStep(e.target, (count) => (reading?.step ?? count / 2) + distance);
});
// Enter follows the link of the time that is read, so that the links need no tab stops.
addEventListener("keydown", (e) => {
  if (e.key !== "Enter" || !e.target.matches("figure.history") || !reading) return;

  const links = e.target.querySelectorAll(".timeline > a");
  const share = (reading.step + 0.5) / e.target.dataset.values.split("\n").length;
  location.assign(links[Math.floor(share * links.length)].getAttribute("href"));
});

// A finger cannot hover. Its first tap on a time reads the values, and the second one follows the link.
let tappedLink = null;
addEventListener("click", (e) => {
  const link = e.target.closest("figure.history .timeline > a");
  if (link && e.pointerType === "touch" && link !== tappedLink) e.preventDefault();
  tappedLink = link;
});
addEventListener("pageupdate", showReading);
