// Appended to a timeline: uses the page as a person would, and writes the result into the title.
addEventListener("load", () => {
  const one = (selector) => document.querySelector(selector);
  const shown = (selector) => [...document.querySelectorAll(`main ${selector}`)].filter((it) => it.checkVisibility());
  const enter = (id, value) => {
    one(id).value = value;
    one(id).dispatchEvent(new Event("input", { bubbles: true }));
  };
  const failures = [];
  const check = (name, holds) => holds || failures.push(name);

  check("opens at the steps", scrollY === 0 && one("article li").textContent.startsWith("partition the network"));
  check("marks a step before its effect", one("#step-1").nextElementSibling.textContent.includes("partitioned"));
  check("has the command and the way back", one("article").textContent.includes("quorate run") && one("a[href$='index.html']"));
  const isWide = (text) => text.getBoundingClientRect().width >= 200;
  check("fits a phone", innerWidth > 390 || (document.documentElement.scrollWidth <= 390 && shown(".line span").every(isWide)));

  one("#to-failure").click();
  const failure = one("main .failure").getBoundingClientRect();
  check("goes to the failure", scrollY > 0 && failure.top > one("header").offsetHeight && failure.bottom <= innerHeight);
  check("loads nothing", performance.getEntriesByType("resource").length === 0);
  check("keeps output as text", !one("img") && shown(".output").some((it) => it.textContent.includes("<img src=x>")));
  check("shows a message across a ring change", shown("path.notable").length > 0);

  const folded = shown(".line").length;
  one("summary").click();
  check("a fold opens", shown(".line").length > folded);

  enter("#text", "CPG_JOIN");
  check("finds text in folds", shown(".line").length === 3);
  enter("#node", "2");
  check("filters by node", shown(".line").map((it) => it.dataset.node).join() === "2");

  one("#to-failure").click();
  one("#unfold").click();
  check("unfolds all", shown(".line").length === document.querySelectorAll("main .line").length);
  const curves = document.querySelectorAll("path").length;
  const deliveries = shown("[data-receives]").length;
  check(`${curves} curves for ${deliveries} deliveries`, curves === deliveries);
  top.document.title = failures.length ? `failed: ${failures}` : "all checks passed";
});
