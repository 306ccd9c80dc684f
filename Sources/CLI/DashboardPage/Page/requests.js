// Requests to the dashboard's server, and streams that resume.
import {get} from "./elements.js";

export const changeSeconds = 60;
const answerSeconds = 10, resumeMilliseconds = 2000;
// A reverse proxy has stopped waiting. Cloudflare has a status of its own for that.
const lateStatuses = [504, 524];
const overlapMilliseconds = 1000, knownLines = 2000;

const pause = milliseconds => new Promise(resolve => setTimeout(resolve, milliseconds));
export const address = (path, query) => `${path}?` + Object.entries(query).filter(([, value]) => value)
  .map(([name, value]) => `${name}=${encodeURIComponent(value)}`).join("&");

// A login needs this besides its cookie, which the browser also sends to other ports. It is empty if storage is forbidden.
export const pageKey = (() => {
  try {
    return localStorage.pageKey ??= crypto.getRandomValues(new Uint32Array(8)).join("-");
  } catch {
    return "";
  }
})();

// Streams run for hours, so they pass their own abort signal instead of using the timeout.
export async function ask(path, options = {}, seconds = answerSeconds) {
  const signal = options.signal ?? AbortSignal.timeout(seconds * 1000);
  const answer = await fetch(path, {...options, signal, headers: {"X-Page-Key": pageKey}}).catch(error => {
    if (error.name === "AbortError") throw error;
    if (error.name === "TimeoutError") throw Object.assign(new Error(`No answer within ${seconds} s.`), {isLate: true});
    throw new Error(get("leave")?.hidden && get("login").hidden && get("welcome").hidden
      ? "No answer. If the command has ended, open the link of a new `swarmctl dashboard`."
      : "The dashboard does not answer.");
  });
  if (!answer.ok) {
    // The dashboard's own errors are plain text.
    const isPlain = answer.headers.get("Content-Type")?.startsWith("text/plain");
    const text = isPlain && (await answer.text()).trim() || `A reverse proxy has answered with status ${answer.status}.`;
    throw Object.assign(new Error(text), {isOut: answer.status === 401, isLate: lateStatuses.includes(answer.status), status: answer.status});
  }
  return answer;
}

// `closed` ends a slow request early, which frees one of the browser's six connections.
export const read = async (path, seconds, closed) =>
  (await ask(path, {signal: closed && AbortSignal.any([closed, AbortSignal.timeout(seconds * 1000)])}, seconds)).json();
export const post = (path, wish, signal, seconds = changeSeconds) => ask(path, {method: "POST", body: JSON.stringify(wish), signal}, seconds);

// Yields the complete lines of each chunk of an answer.
export async function* linesOf(answer) {
  const reader = answer.body.pipeThrough(new TextDecoderStream()).getReader();
  let rest = "";
  for (let piece; !(piece = await reader.read()).done;) {
    const texts = (rest + piece.value).split("\n");
    rest = texts.pop();
    yield texts;
  }
}

// The log lines that the nodes have now, in the order of their times.
export async function readLog(query) {
  const lines = [];
  for await (const texts of linesOf(await ask(address("logs", {...query, follow: "0"}), {}, changeSeconds))) {
    for (const text of texts) lines.push(JSON.parse(text));
  }
  const problem = lines.find(line => line.problem)?.problem;
  if (problem) throw new Error(problem);
  return lines;
}

// Aborted when the tab is hidden. Such a tab does not stream, because all tabs of the dashboard share the browser's
// limit of six connections.
let visible = new AbortController();
document.addEventListener("visibilitychange", () => {
  if (document.hidden) visible.abort(); else visible = new AbortController();
});

// Passes a stream's lines to `take` until `closed` is aborted, and resumes it where it was interrupted.
export async function follow(path, query, closed, take) {
  const known = [];
  let since = query.since, begin = null, isBroken = false;
  const tell = text => { isBroken = !isBroken; take([{text: `— ${text} —`}]); };
  for (; !closed.aborted; await pause(resumeMilliseconds)) {
    if (document.hidden) continue;
    try {
      const answer = await ask(address(path, {...query, since}), {signal: AbortSignal.any([closed, visible.signal])});
      if (isBroken) tell("The log goes on");
      // Timestamps repeat and nodes' lines arrive out of order, so requests overlap. Skip the duplicates.
      const again = new Map();
      for (const text of known) again.set(text, (again.get(text) ?? 0) + 1);
      for await (const texts of linesOf(answer)) {
        const lines = [];
        for (const text of texts) {
          const repeats = again.get(text);
          if (repeats) { again.set(text, repeats - 1); continue; }
          const line = JSON.parse(text), time = Date.parse(line.time);
          // Skip lines from the overlap that precede the first line shown.
          if (again.size && time <= begin) continue;
          lines.push(line);
          if (line.time) { known.push(text); begin ??= time; }
        }
        known.splice(0, known.length - knownLines);
        const end = lines.findLast(line => line.time);
        if (end) since = new Date(Date.parse(end.time) - overlapMilliseconds).toISOString();
        take(lines.filter(line => !line.problem));
        const problem = lines.find(line => line.problem)?.problem;
        if (problem) throw new Error(problem);
      }
    } catch (error) {
      if (error.name !== "AbortError" && !error.isOut && !isBroken) tell(`The log stops: ${error.message}`);
    }
  }
}

// Calls `work` now and then at intervals, while the tab is visible and until `closed` is aborted.
export async function repeat(seconds, closed, work) {
  while (!closed.aborted) {
    if (document.hidden) { await pause(resumeMilliseconds); continue; }
    await work();
    await pause(seconds * 1000);
  }
}
