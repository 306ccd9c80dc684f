// The terminal of a shell in a task: xterm.js, connected to a WebSocket.
"use strict";

// The server accepts messages of up to 64 KiB.
const shellInputBytes = 16384, shellScrollbackLines = 5000;
// Output is drawn in batches, so that a flood does not block the keyboard. A WebSocket cannot be paused, so the oldest
// output beyond the backlog is skipped: it would scroll out of the history anyway.
const shellBatchCharacters = 65536, shellBacklogCharacters = 2000000;
let xtermLoading = null;

function loadXterm() {
  const load = (name, properties) => new Promise((resolve, reject) => {
    const node = Object.assign(document.createElement(name), properties);
    node.onload = resolve;
    node.onerror = () => {
      node.remove();
      xtermLoading = null;
      reject(new Error("The terminal cannot be loaded: the dashboard does not answer."));
    };
    document.head.append(node);
  });
  return xtermLoading ??= Promise.all([load("script", {src: "xterm.js"}), load("link", {rel: "stylesheet", href: "xterm.css"})]);
}

// xterm.js has no public API for the size of a cell; its own add-on reads the same fields.
function fitTerminal(terminal, place) {
  const {renderer, viewport} = terminal._core, style = getComputedStyle(place);
  const width = place.clientWidth - parseFloat(style.paddingLeft) - parseFloat(style.paddingRight) - viewport.scrollBarWidth;
  const height = place.clientHeight - parseFloat(style.paddingTop) - parseFloat(style.paddingBottom);
  const columns = Math.floor(width / renderer.dimensions.actualCellWidth);
  const rows = Math.floor(height / renderer.dimensions.actualCellHeight);
  // A hidden element has no size.
  if (columns > 1 && rows > 0 && Number.isFinite(columns + rows)) terminal.resize(columns, rows);
}

// Returns a function that takes the shell's output as bytes.
function terminalWriter(terminal) {
  const decoder = new TextDecoder();
  let backlog = "", timer = null;
  function draw() {
    // A batch must not end within a surrogate pair.
    const count = shellBatchCharacters + (backlog.codePointAt(shellBatchCharacters - 1) > 0xffff ? 1 : 0);
    terminal.write(backlog.slice(0, count));
    backlog = backlog.slice(count);
    timer = backlog ? setTimeout(draw) : null;
  }
  return bytes => {
    backlog += decoder.decode(bytes, {stream: true});
    if (backlog.length > 2 * shellBacklogCharacters) backlog = backlog.slice(-shellBacklogCharacters);
    timer ??= setTimeout(draw);
  };
}

// Opens a shell of the task in `place`, which must be visible. `onEnd` is called once with the reason, unless `close`
// comes first. The last screen stays until `close`. Throws if xterm.js cannot be loaded.
async function openShell(place, taskID, onEnd) {
  await loadXterm();
  // The canvas renderer needs no inline styles, which the Content-Security-Policy forbids.
  const terminal = new Terminal({
    rendererType: "canvas", scrollback: shellScrollbackLines, fontSize: 14, fontFamily: "ui-monospace, Menlo, Consolas, monospace",
    theme: {background: "#14161a", foreground: "#e4e6ea", cursor: "#e4e6ea", blue: "#6ea8fe"},
  });
  terminal.open(place);
  terminal.textarea.setAttribute("aria-label", "Shell. Shift+Tab leaves it.");
  terminal.attachCustomKeyEventHandler(event => !(event.key === "Tab" && event.shiftKey));
  fitTerminal(terminal, place);
  const observer = new ResizeObserver(() => fitTerminal(terminal, place));
  observer.observe(place);

  const url = new URL(`tasks/${taskID}/shell?columns=${terminal.cols}&rows=${terminal.rows}`, location.href);
  url.protocol = location.protocol === "https:" ? "wss:" : "ws:";
  const socket = Object.assign(new WebSocket(url), {binaryType: "arraybuffer"});
  // Messages that wait for the handshake; null after it.
  let early = [], hasEnded = false;
  function send(message) {
    if (!hasEnded) early ? early.push(message) : socket.send(message);
  }
  function end(text) {
    if (hasEnded) return;
    hasEnded = true;
    terminal.setOption("disableStdin", true);
    onEnd(text);
  }

  const write = terminalWriter(terminal), encoder = new TextEncoder();
  terminal.on("resize", ({cols, rows}) => send(JSON.stringify({columns: cols, rows})));
  terminal.on("data", text => {
    const bytes = encoder.encode(text);
    for (let start = 0; start < bytes.length; start += shellInputBytes) send(bytes.subarray(start, start + shellInputBytes));
  });
  socket.onopen = () => {
    for (const message of early) socket.send(message);
    early = null;
  };
  socket.onmessage = ({data}) => {
    if (typeof data !== "string") return write(data);
    const {exit, problem} = JSON.parse(data);
    end(problem ?? `The shell has exited with code ${exit}.`);
  };
  socket.onclose = () => end(early
    ? "The shell cannot be opened. Reload the page; a reverse proxy must pass on WebSockets."
    : "The connection to the dashboard was lost.");
  terminal.focus();

  let isClosed = false;
  return {
    close() {
      if (isClosed) return;
      isClosed = hasEnded = true;
      observer.disconnect();
      socket.close();
      terminal.dispose();
    },
  };
}
