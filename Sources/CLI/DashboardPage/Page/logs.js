// The log viewer: follows, searches and downloads the log of the cluster, a stack, a node, a service or a task.
import {box, button, clock, command, commandLine, element, paint, put, say, section, taskName} from "./elements.js";
import {changeSeconds, follow, readLog} from "./requests.js";

const shownLines = 2000, downloadedLines = 2000, lastLines = 5, typingMilliseconds = 300;

// Strips a terminal's escape sequences, such as colours and titles. What a progress bar overwrites gets its own line.
// eslint-disable-next-line no-control-regex
const plain = text => (text ?? "").replace(/\x1b\[[\d;?]*[A-Za-z]|\x1b\][^\x07\x1b]*(\x07|\x1b\\)|^\r|\r$/g, "").replaceAll("\r", "\n");

// The first word that names a level decides, so that "INFO retrying after error" is no error.
function levelOf(text) {
  const word = text.slice(0, 200).match(/\b(fatal|panic|emerg|crit(?:ical)?|err(?:or)?|warn(?:ing)?|info|notice|debug|trace)\b/i)?.[1];
  if (!word || /^(info|notice)/i.test(word)) return "";
  return /^warn/i.test(word) ? "busy" : /^(debug|trace)/i.test(word) ? "faint" : "bad";
}

// The text, with each occurrence of `wanted` marked.
function marked(text, wanted) {
  if (!wanted) return [text];
  const pattern = new RegExp(`(${wanted.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&")})`, "i");
  return text.split(pattern).map((part, index) => index % 2 ? element("mark", {}, part) : part);
}

function logLine(line, wanted) {
  const text = plain(line.text);
  if (!line.time) return box("line faint", text);
  const source = element("span", {className: "source", title: `on ${line.node}`}, taskName(line.task ?? "", line.node));
  return Object.assign(box("line", element("time", {dateTime: line.time}, clock(line.time)),
    paint(source, line.task?.replace(/\.[^.]*$/, "")), element("span", {className: levelOf(text)}, ...marked(text, wanted))),
  {time: Date.parse(line.time)});
}

async function download(query, name) {
  const lines = await readLog({...query, tail: downloadedLines});
  const texts = lines.map(line => (line.time ? `${line.time} ${line.task}@${line.node} | ` : "") + plain(line.text) + "\n");
  const href = URL.createObjectURL(new Blob(texts, {type: "text/plain"}));
  element("a", {href, download: `${name}.log`}).click();
  setTimeout(() => URL.revokeObjectURL(href), changeSeconds * 1000);
  if (lines.length >= downloadedLines) say(`The file has the last ${downloadedLines} lines; \`swarmctl service logs\` prints all.`, "");
}

// `subject` is as for `curves`. `words` are those of the command that prints the same log, if there is one.
export function logs(subject, name, closed, words) {
  const list = element("div", {className: "log", tabIndex: 0, role: "region", ariaLabel: `Log of ${name}`});
  const search = element("input", {type: "search", placeholder: "Search what the nodes have", ariaLabel: "Search the log"});
  const line = commandLine();
  let stream = null, typing = null, held = null;
  function append(lines) {
    const isAtEnd = list.scrollTop + list.clientHeight >= list.scrollHeight - 4;
    for (const item of lines.slice(-shownLines)) {
      const node = logLine(item, list.dataset.wanted);
      // The lines of several nodes arrive out of order.
      let next = null;
      for (let last = list.lastChild; last?.time > node.time; last = last.previousSibling) next = last;
      list.insertBefore(node, next);
    }
    for (let extra = list.childElementCount - shownLines; extra > 0; extra -= 1) list.firstChild.remove();
    if (isAtEnd) list.scrollTop = list.scrollHeight;
  }
  const hold = button("Pause", () => {
    if (held) append(held);
    held = held ? null : [];
    put(hold, held ? "Follow" : "Pause");
  });
  function begin() {
    const grep = list.dataset.wanted = search.value;
    stream?.abort();
    stream = new AbortController();
    list.replaceChildren();
    list.dataset.none = grep ? "No match so far." : "No lines so far.";
    held = null;
    put(hold, "Pause");
    put(line, words ? command(...words.slice(0, -1), "--follow", ...grep ? [`--grep=${grep}`] : [], words.at(-1)) : "");
    follow("logs", {...subject, grep}, AbortSignal.any([closed, stream.signal]), lines => {
      if (!held) return append(lines);
      held = held.concat(lines).slice(-shownLines);
      put(hold, `Follow (${held.length} new)`);
    });
  }
  search.oninput = () => {
    clearTimeout(typing);
    typing = setTimeout(begin, typingMilliseconds);
  };
  const save = button("Download", () => download({...subject, grep: search.value}, name).catch(error => say(error.message)));
  begin();
  return section("Log", [search, hold, save], list, line);
}

// The last lines of a failed task, whose `show(id)` fetches them once for each task.
export function lastWords() {
  const node = element("pre", {className: "last-words", ariaLabel: "The last lines of its log"});
  return Object.assign(node, {async show(task) {
    if (node.task === task) return;
    node.task = task;
    // The failure itself is shown, whether or not its node still has the log.
    const lines = task ? await readLog({task, tail: lastLines}).catch(() => []) : [];
    if (node.task === task) put(node, lines.filter(line => line.time).map(line => plain(line.text)).join("\n"));
  }});
}
