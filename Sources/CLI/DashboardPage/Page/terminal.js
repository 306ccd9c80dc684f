// The terminal of a shell in a task: xterm.js, connected to a WebSocket.
import {loadLibrary} from "./editor.js";
import {pageKey} from "./requests.js";

// The server accepts messages of up to 64 KiB.
const shellInputBytes = 16384, shellScrollbackLines = 5000;
// Output is drawn in batches, so that a flood does not block the keyboard. A WebSocket cannot be paused, so the oldest
// output beyond the backlog is skipped: it would scroll out of the history anyway.
const shellBatchCharacters = 65536, shellBacklogCharacters = 2000000;

// The program embeds xterm.js 3.8 or 5, whichever the build machine has. These two functions hide the differences.
// Both draw on a canvas, because the DOM renderer needs inline styles, which the Content-Security-Policy forbids.
// Neither version has a public API for the size of a cell; their own add-ons read the same fields.
function xterm3(options) {
  const terminal = new window.Terminal({...options, rendererType: "canvas"});
  return {
    terminal,
    cellSize() {
      const {actualCellWidth, actualCellHeight} = terminal._core.renderer.dimensions;
      return {width: actualCellWidth, height: actualCellHeight};
    },
    onResize: listener => terminal.on("resize", listener),
    onInput: listener => terminal.on("data", text => listener(new TextEncoder().encode(text))),
    disableInput: () => terminal.setOption("disableStdin", true),
    dispose: () => terminal.dispose(),
  };
}

function xterm5(options) {
  const terminal = new window.Terminal(options);
  // With `loadAddon`, the add-on would start the DOM renderer when the terminal is disposed.
  new window.CanvasAddon.CanvasAddon().activate(terminal);
  return {
    terminal,
    cellSize: () => terminal._core._renderService.dimensions.css.cell,
    onResize: listener => terminal.onResize(listener),
    onInput(listener) {
      terminal.onData(text => listener(new TextEncoder().encode(text)));
      // Mouse reports in the oldest encoding are not UTF-8.
      terminal.onBinary(text => listener(Uint8Array.from(text, character => character.charCodeAt(0))));
    },
    disableInput() { terminal.options.disableStdin = true; },
    // Pending output and its animation frame must finish first: they may throw in a disposed terminal.
    dispose: () => terminal.write("", () => requestAnimationFrame(() => terminal.dispose())),
  };
}

function fitTerminal({terminal, cellSize}, place) {
  const {viewport} = terminal._core, cell = cellSize(), style = getComputedStyle(place);
  const width = place.clientWidth - parseFloat(style.paddingLeft) - parseFloat(style.paddingRight) - viewport.scrollBarWidth;
  const height = place.clientHeight - parseFloat(style.paddingTop) - parseFloat(style.paddingBottom);
  const columns = Math.floor(width / cell.width), rows = Math.floor(height / cell.height);
  // A hidden element has no size.
  if (columns > 1 && rows > 0 && Number.isFinite(columns + rows)) terminal.resize(columns, rows);
}

// `write` takes the shell's output as bytes; `stop` drops the backlog.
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
  return {
    write(bytes) {
      backlog += decoder.decode(bytes, {stream: true});
      if (backlog.length > 2 * shellBacklogCharacters) backlog = backlog.slice(-shellBacklogCharacters);
      timer ??= setTimeout(draw);
    },
    stop: () => clearTimeout(timer),
  };
}

// Opens a shell of the task in `place`, which must be visible. `onEnd` is called once with the reason, unless `close`
// comes first. The last screen stays until `close`. Throws if xterm.js cannot be loaded.
export async function openShell(place, taskID, onEnd) {
  await loadLibrary("xterm", "terminal");
  const xterm = (window.CanvasAddon ? xterm5 : xterm3)({
    scrollback: shellScrollbackLines, fontSize: 14, fontFamily: "ui-monospace, Menlo, Consolas, monospace",
    theme: {background: "#14161a", foreground: "#e4e6ea", cursor: "#e4e6ea", blue: "#6ea8fe"},
  });
  const {terminal} = xterm;
  terminal.open(place);
  terminal.textarea.setAttribute("aria-label", "Shell. Shift+Tab leaves it.");
  // Version 3.8 makes its frame a tab stop, which returns the focus to the terminal when Shift+Tab is released.
  terminal.element.removeAttribute("tabindex");
  terminal.attachCustomKeyEventHandler(event => !(event.key === "Tab" && event.shiftKey));
  fitTerminal(xterm, place);
  const observer = new ResizeObserver(() => fitTerminal(xterm, place));
  observer.observe(place);

  const url = new URL(`tasks/${taskID}/shell?columns=${terminal.cols}&rows=${terminal.rows}&key=${pageKey}`, location.href);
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
    xterm.disableInput();
    onEnd(text);
  }

  const writer = terminalWriter(terminal);
  xterm.onResize(({cols, rows}) => send(JSON.stringify({columns: cols, rows})));
  xterm.onInput(bytes => {
    for (let start = 0; start < bytes.length; start += shellInputBytes) send(bytes.subarray(start, start + shellInputBytes));
  });
  socket.onopen = () => {
    for (const message of early) socket.send(message);
    early = null;
  };
  socket.onmessage = ({data}) => {
    if (typeof data !== "string") return writer.write(data);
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
      writer.stop();
      xterm.dispose();
    },
  };
}
