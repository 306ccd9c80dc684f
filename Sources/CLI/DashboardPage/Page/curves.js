// The curves of the last hour or day, as small SVG charts.
import {box, button, clock, element, match, put, section} from "./elements.js";
import {address, changeSeconds, read, repeat} from "./requests.js";

const curveSeconds = 15, curveWidth = 600, curveHeight = 100, leastPoints = 12, shownHosts = 8;
// The span is the same in all views.
let curveSpan = "hour";

function shape(name, attributes) {
  const node = document.createElementNS("http://www.w3.org/2000/svg", name);
  for (const [key, value] of Object.entries(attributes)) node.setAttribute(key, value);
  return node;
}

const rounded = value => String(Number(value.toPrecision(value < 1 ? 2 : 3)));

export function scaled(value, base, units) {
  const power = Math.max(0, Math.min(units.length - 1, Math.floor(Math.log(value * base / 999.5) / Math.log(base))));
  return `${power ? rounded(value / base ** power) : Math.round(value)} ${units[power]}`;
}

// `least` is the lowest top of a chart, so that noise does not look like load.
const units = {
  cores: {text: value => `${value.toFixed(2)} cores`, least: 0.1},
  bytes: {text: value => scaled(value, 1024, ["B", "KiB", "MiB", "GiB", "TiB"]), least: 2 ** 20},
  rate: {text: value => scaled(value, 1000, ["B/s", "kB/s", "MB/s", "GB/s"]), least: 10000},
  requests: {text: value => `${rounded(value)}/s`, least: 1},
};

// The paths of a line and of the area below it. Unknown values leave a gap.
function paths(values, top) {
  const x = index => (index * curveWidth / (values.length - 1)).toFixed(1);
  let line = "", area = "";
  for (let index = 0; index < values.length; index += 1) {
    if (values[index] === null) continue;
    const first = index, points = [];
    for (; (values[index] ?? null) !== null; index += 1) {
      points.push(`${x(index)} ${(curveHeight * (1 - values[index] / top)).toFixed(1)}`);
    }
    // The last segment makes a single point visible.
    line += `M${points.join("L")}h0`;
    area += `M${x(first)} ${curveHeight}L${points.join("L")}V${curveHeight}z`;
  }
  return {line, area};
}

// One chart, with one or two lines. The legend shows the newest values, or those under the pointer.
function chart({title, lines}) {
  const drawing = shape("svg", {viewBox: `0 0 ${curveWidth} ${curveHeight}`, preserveAspectRatio: "none", role: "img"});
  const cursor = shape("path", {class: "cursor"});
  const drawn = lines.map(({mood}) => ["area", "line"].map(part => shape("path", {class: `${part} ${mood}`})));
  drawing.append(...drawn.flat(), cursor);
  const values = lines.map(({mood}) => element("span", {className: mood}));
  const [from, peak, to] = [0, 1, 2].map(() => element("span"));
  let shown = null, pointed = null;
  const time = index => clock((shown.start + index * shown.step) * 1000, {hour: "2-digit", minute: "2-digit"});
  const tell = () => {
    const last = shown.lines[0].values.length - 1, index = pointed ?? last;
    shown.lines.forEach((line, place) => {
      // The nodes may not have finished the last step.
      const value = line.values[index] ?? (pointed === null ? line.values[last - 1] : null) ?? null;
      put(values[place], `${line.name} ${value === null ? "–" : shown.unit.text(value)}`.trim());
    });
    put(to, pointed === null ? "now" : time(index));
    cursor.setAttribute("d", pointed === null ? "" : `M${index * curveWidth / last} 0V${curveHeight}`);
  };
  drawing.onpointermove = event => {
    const {left, width} = drawing.getBoundingClientRect(), last = shown.lines[0].values.length - 1;
    pointed = Math.max(0, Math.min(last, Math.round((event.clientX - left) / width * last)));
    tell();
  };
  drawing.onpointerleave = () => { pointed = null; tell(); };
  const node = element("figure", {className: "card chart"}, element("figcaption", {}, title), box("values", ...values),
    drawing, box("axis", from, peak, to));
  return Object.assign(node, {show(data) {
    shown = data;
    const highest = Math.max(0, ...data.lines.flatMap(line => line.values));
    data.lines.forEach((line, place) => {
      const {area, line: stroke} = paths(line.values, Math.max(highest, data.unit.least) * 1.1);
      drawn[place][0].setAttribute("d", area);
      drawn[place][1].setAttribute("d", stroke);
    });
    put(from, time(0));
    put(peak, `peak ${data.unit.text(highest)}`);
    drawing.setAttribute("aria-label", `${title} in the last ${curveSpan}`);
    tell();
  }});
}

// The charts of usage, and those of host names.
function chartsOf(data) {
  // The charts begin with the first known value, so that a young subject's curves fill them.
  const known = data.memory.findIndex(value => value !== null);
  const skipped = Math.max(0, Math.min(known, data.memory.length - leastPoints));
  const of = (title, unit, ...lines) => ({
    title, unit, start: data.start + skipped * data.step, step: data.step,
    lines: lines.map(([name, values, mood], index) =>
      ({name, values: values.slice(skipped), mood: mood ?? ["first", "second"][index]})),
  });
  const total = host => host.requests.reduce((sum, value) => sum + value, 0);
  const busiest = data.hosts.toSorted((a, b) => total(b) - total(a)).slice(0, shownHosts);
  return [[
    of("Processor", units.cores, ["", data.cpu]), of("Memory", units.bytes, ["", data.memory]),
    of("Network", units.rate, ["in", data.received], ["out", data.sent]),
    of("Disk", units.rate, ["read", data.read], ["write", data.written]),
  ], data.hosts.filter(host => busiest.includes(host)).map(host =>
    of(host.host, units.requests, ["requests", host.requests], ["errors", host.errors, "bad"]))];
}

// The section with the curves of a subject: `{}` for the cluster, or a `stack`, `node`, `service` or `task`.
export function curves(subject, closed) {
  const rows = [box("charts"), box("charts hosts")], gaps = element("p", {className: "faint"});
  const spans = ["hour", "day"].map(span => Object.assign(button(`Last ${span}`, () => {
    curveSpan = span;
    refresh();
  }), {value: span}));
  async function refresh() {
    const span = curveSpan;
    for (const item of spans) item.ariaPressed = String(item.value === span);
    try {
      const data = await read(address("curves", {...subject, span}), changeSeconds);
      if (span !== curveSpan) return;
      chartsOf(data).forEach((items, row) => match(rows[row], items, item => item.title, chart, (node, item) => node.show(item)));
      const more = data.hosts.length > shownHosts ? [`These are the ${shownHosts} busiest of ${data.hosts.length} hosts.`] : [];
      put(gaps, [...more, ...data.gaps].join("\n"));
    } catch (error) { put(gaps, `No new figures: ${error.message}`); }
  }
  repeat(curveSeconds, closed, refresh);
  return section("Usage", [box("switch", ...spans)], ...rows, gaps);
}
