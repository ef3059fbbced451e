// Search, zoom and source locations for an SVG that a browser opens as a standalone document. Embedded in a page
// or a README, and in other viewers, the chart stays static.
(() => {
  "use strict";
  const svg = document.documentElement;
  if (svg.localName !== "svg") return;
  const {width, height} = svg.viewBox.baseVal;
  const make = (space, name, look, ...inside) => {
    const made = document.createElementNS("http://www.w3.org/" + space, name);
    for (const key in look) made.setAttribute(key, look[key]);
    made.append(...inside);
    return made;
  };
  const html = (name, look, ...inside) => make("1999/xhtml", name, look, ...inside);

  // The chart pans and zooms as one group; the controls stay fixed above it.
  const stage = make("2000/svg", "g", {});
  stage.append(...[...svg.children].filter(it => !/^(title|desc|style|script)$/.test(it.localName)));
  svg.append(stage);
  svg.removeAttribute("viewBox");
  svg.setAttribute("width", "100%");
  svg.setAttribute("height", "100%");
  const all = kind => [...stage.querySelectorAll(kind)];
  const [boxes, arrows, labels] = [all(".box"), all(".arrow[id]"), all(".label")];
  const told = part => part.querySelector("title")?.textContent ?? "";

  let view = {x: 0, y: 0, scale: 1}, isWhole = true;
  const show = () => stage.setAttribute("transform", `translate(${view.x} ${view.y}) scale(${view.scale})`);
  const fit = () => {
    // The chart starts below the toolbar, which would otherwise cover its legend.
    const top = bar.getBoundingClientRect().bottom;
    const scale = Math.min(innerWidth / width, Math.max(innerHeight - top, 1) / height, 1);
    view = {x: (innerWidth - width * scale) / 2, y: top, scale};
    isWhole = true;
    show();
  };
  const move = (x, y) => {
    view = {...view, x: view.x + x, y: view.y + y};
    isWhole = false;
    show();
  };
  const zoom = (by, x = innerWidth / 2, y = innerHeight / 2) => {
    const scale = Math.min(Math.max(view.scale * by, 0.05), 8), ratio = scale / view.scale;
    view = {x: x - (x - view.x) * ratio, y: y - (y - view.y) * ratio, scale};
    isWhole = false;
    show();
  };
  const reveal = box => {
    const at = box.getBoundingClientRect();
    if (at.left >= 0 && at.top >= 0 && at.right <= innerWidth && at.bottom <= innerHeight) return;
    move((innerWidth - at.left - at.right) / 2, (innerHeight - at.top - at.bottom) / 2);
  };

  /** Dims every element except `parts`. Without an argument, clears the highlight. */
  const light = parts => {
    svg.classList.toggle("some-lit", parts !== undefined);
    const lit = new Set(parts);
    for (const part of [...boxes, ...arrows, ...labels]) part.classList.toggle("lit", lit.has(part));
  };
  const said = html("div", {class: "said", role: "status"});
  const say = (text, ...more) => said.replaceChildren(text, ...more);

  const placeOf = ({dataset: {file, line}}) => file && (line ? `${file}:${line}` : file);
  /** Returns a node's source location as copyable text, with a link if the node has a usable one. */
  const source = box => {
    if (!placeOf(box)) return [];
    const place = html("code", {}, placeOf(box));
    const copy = html("button", {type: "button"}, "Copy");
    copy.onclick = () => {
      getSelection().selectAllChildren(place);
      const done = () => copy.textContent = "Copied";
      navigator.clipboard?.writeText(place.textContent).then(done, () => {});
    };
    const link = box.querySelector("a");
    const open = link && !isPath(link, box.dataset.file) ? [html("a", {href: link.getAttribute("href")}, "Open")] : [];
    return [html("p", {}, place, " ", copy, " ", ...open)];
  };
  /** Whether a link is a bare file path, which only resolves inside the source directory. */
  const isPath = (link, file) => {
    const href = link.getAttribute("href");
    try {
      return href === file || decodeURIComponent(href) === file;
    } catch {
      return false;
    }
  };
  /** Highlights a node with its callers and callees. */
  const choose = box => {
    const own = arrows.filter(it => it.dataset.from === box.id || it.dataset.to === box.id);
    const ends = new Set(own.flatMap(it => [it.dataset.from, it.dataset.to])).add(box.id);
    const ways = new Set(own.map(told));
    light([...boxes.filter(it => ends.has(it.id)), ...own, ...labels.filter(it => ways.has(told(it)))]);
    const names = (near, far) => {
      const found = own.filter(it => it.dataset[near] === box.id).map(it => svg.getElementById(it.dataset[far]));
      return [...new Set(found.map(it => it?.dataset.identity))].join(", ");
    };
    const lines = [["called by", names("to", "from")], ["calls", names("from", "to")]].filter(([, it]) => it);
    const words = told(box).split("\n").filter(it => it !== placeOf(box)).join("\n");
    say(words, ...lines.map(([way, all]) => html("p", {}, `${way} ${all}`)), ...source(box));
  };

  const find = html("input", {type: "search", placeholder: "Find ( / )", "aria-label": "Find a node"});
  let found = [], at = -1;
  find.oninput = () => {
    const asked = find.value.trim().toLowerCase();
    found = asked ? boxes.filter(it => (told(it) + " " + it.textContent).toLowerCase().includes(asked)) : [];
    at = -1;
    light(asked ? found : undefined);
    say(!asked ? "" : found.length === 1 ? "1 node" : `${found.length} nodes`);
    if (found[0]) reveal(found[0]);
  };
  const go = step => {
    if (!found.length) return;
    at = at < 0 && step < 0 ? found.length - 1 : (at + step + found.length) % found.length;
    const box = found[at];
    if (view.scale < 1) zoom(1 / view.scale);
    reveal(box);
    choose(box);
  };
  const leave = () => {
    find.value = "";
    found = [];
    light();
    say("");
    document.activeElement?.blur();
  };

  const button = (text, name, act) => {
    const made = html("button", {type: "button", "aria-label": name, title: name}, text);
    made.onclick = act;
    return made;
  };
  const bar = html("div", {class: "bar"}, find, button("−", "Zoom out ( - )", () => zoom(0.8)),
    button("+", "Zoom in ( + )", () => zoom(1.25)), button("Fit", "Fit to window ( 0 )", fit));
  svg.append(
    make("2000/svg", "style", {}, `
      .raftlens-chart{background:var(--ground,#fff);cursor:grab;touch-action:pinch-zoom;user-select:none}
      .some-lit :is(.box,.arrow,.label):not(.lit){opacity:.2}
      .controls{pointer-events:none}
      .controls>div{height:100%;display:flex;flex-direction:column;justify-content:space-between;align-items:flex-end}
      .controls :is(.bar,.said){pointer-events:auto;font:13px/1.4 system-ui,sans-serif;margin:6px;padding:4px;
        border-radius:6px;background:var(--ground,#fff);color:var(--ink,#222);cursor:auto}
      .controls :is(input,button){font:inherit;color:inherit;background:none;border:1px solid var(--cluster-line,#ccc);
        border-radius:4px;padding:2px 7px;margin:0 1px}
      .controls .said{align-self:flex-start;white-space:pre-wrap;overflow:auto;max-height:40%;max-width:60%;
        user-select:text;border:1px solid var(--cluster-line,#ccc)}
      .controls .said:empty{visibility:hidden}
      .controls p{margin:3px 0 0}
      .controls a{color:inherit}
      @media print{.controls{display:none}}`),
    make("2000/svg", "foreignObject", {class: "controls", width: "100%", height: "100%"}, html("div", {}, bar, said)));

  const isControl = event => event.target.closest?.(".controls") !== null;
  let held = null;
  svg.addEventListener("pointerdown", event => {
    held = isControl(event) ? null : {x: event.clientX, y: event.clientY, isDrag: false};
  });
  svg.addEventListener("pointermove", event => {
    if (!held || event.buttons !== 1) return;
    const [x, y] = [event.clientX - held.x, event.clientY - held.y];
    if (!held.isDrag && Math.hypot(x, y) < 4) return;
    held = {x: event.clientX, y: event.clientY, isDrag: true};
    move(x, y);
  });
  svg.addEventListener("dragstart", event => event.preventDefault());
  svg.addEventListener("click", event => {
    if (isControl(event)) return;
    const link = event.target.closest("a"), part = event.target.closest(".box,.arrow");
    const box = part && (boxes.includes(part) ? part : boxes.find(it => it.id === part.dataset.to));
    if (held?.isDrag || link && box && isPath(link, box.dataset.file)) event.preventDefault();
    if (held?.isDrag) return;
    if (box) choose(box);
    else leave();
  }, true);
  svg.addEventListener("focusin", event => {
    const box = event.target.closest(".box");
    if (!box || held) return;
    reveal(box);
    choose(box);
  });
  svg.addEventListener("wheel", event => {
    if (isControl(event)) return;
    event.preventDefault();
    zoom(Math.exp(-event.deltaY / 400), event.clientX, event.clientY);
  }, {passive: false});
  const keys = {
    "+": () => zoom(1.25), "=": () => zoom(1.25), "-": () => zoom(0.8), "0": fit, "/": () => find.focus(),
    ArrowLeft: () => move(60, 0), ArrowRight: () => move(-60, 0),
    ArrowUp: () => move(0, 60), ArrowDown: () => move(0, -60),
  };
  addEventListener("keydown", event => {
    held = null;
    if (event.ctrlKey || event.metaKey || event.altKey) return;
    const isTyping = event.target === find;
    if (event.key === "Escape") leave();
    else if (isTyping && event.key === "Enter") go(event.shiftKey ? -1 : 1);
    else if (!isTyping && keys[event.key]) keys[event.key]();
    else return;
    event.preventDefault();
  });
  addEventListener("resize", () => isWhole && fit());
  fit();
})();
