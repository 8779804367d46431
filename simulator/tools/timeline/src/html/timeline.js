"use strict";
const main = document.querySelector("main");
const all = (selector) => [...main.querySelectorAll(selector)];
const control = (id) => document.getElementById(id);
const isShown = (line) => !line.hidden && line.closest("details")?.open !== false;

// Draws a curve from each visible message to its visible deliveries.
function connectMessages() {
  const origin = main.getBoundingClientRect();
  const dotOf = (line) => {
    const box = line.querySelector(".own")?.getBoundingClientRect();
    return box && { x: box.x + box.width / 2 - origin.x, y: box.y + 9 - origin.y };
  };
  const senders = new Map(all("[data-sends]").filter(isShown).map((line) => [line.dataset.sends, dotOf(line)]));
  const curves = all("[data-receives]").filter(isShown).map((line) => {
    const from = senders.get(line.dataset.receives);
    const to = dotOf(line);
    if (!from || !to) return "";
    const bend = `${(from.x + to.x) / 2 + 24} ${(from.y + to.y) / 2}`;
    const kind = line.classList.contains("notable") ? "notable" : "";
    return `<path class="${kind}" d="M${from.x} ${from.y}Q${bend} ${to.x} ${to.y}"/>`;
  });
  main.querySelector("svg").innerHTML = curves.join("");
}

// "Unfold all" causes an event for each fold.
let timer;
function connectSoon() {
  clearTimeout(timer);
  timer = setTimeout(connectMessages);
}

// Lines without a node concern every node. A search for text also looks into the folds.
function applyFilters() {
  const node = control("node").value;
  const text = control("text").value.toLowerCase();
  for (const line of all(".line")) {
    const hasNode = !node || !line.dataset.node || line.dataset.node === node;
    line.hidden = !(hasNode && line.lastChild.textContent.toLowerCase().includes(text));
  }
  const unfolds = text !== "" || control("unfold").checked;
  main.classList.toggle("filtered", unfolds);
  for (const fold of all("details")) {
    fold.hidden = !fold.querySelector(".line:not([hidden])");
    fold.open = unfolds;
  }
  connectMessages();
}

const failure = main.querySelector(".failure");
const named = all(".named");
let namedIndex = 0;

function goTo(line) {
  if (line.hidden) {
    control("node").value = control("text").value = "";
    applyFilters();
  }
  // What precedes a line explains it, so the line goes near the bottom.
  line.scrollIntoView({ block: "end" });
  scrollBy(0, innerHeight / 8);
}

control("to-failure").hidden = !failure;
control("to-failure").onclick = () => goTo(failure);
control("to-named").hidden = named.length === 0;
control("to-named").onclick = () => goTo(named.at(--namedIndex % named.length));
document.querySelector("nav").addEventListener("input", applyFilters);
main.addEventListener("toggle", connectSoon, true);
addEventListener("resize", connectSoon);
connectMessages();
// The page of a find opens at its steps, which precede the timeline.
if (failure && !document.querySelector("article")) goTo(failure);
