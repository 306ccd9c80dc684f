// Uses a shell in the task of `given.service`, and returns the major version of xterm.js. It follows user.js.
/* global all, devTools, enter, faults, given, pause, press, see, until */
const {loadLibrary} = await import("./editor.js");
console.error = (...words) => faults.push(words.join(" "));

// The screen is a canvas, so its text comes from the page's terminal object.
let terminal;
await loadLibrary("xterm", "terminal");
const open = window.Terminal.prototype.open;
window.Terminal.prototype.open = function (place) {
  terminal = this;
  open.call(this, place);
};

function screenLines() {
  const {lines} = terminal._core.buffer;
  return Array.from({length: lines.length}, (_, row) => terminal._core.buffer.translateBufferLineToString(row, true).trim());
}

const seeLine = line => until(`the line ${line}`, () => screenLines().includes(line))
  .catch(error => { throw new Error(`${error.message}\n${screenLines().slice(-40).join("\n")}`); });
const hasFocus = () => document.activeElement.matches(".screen textarea");

function isDrawn(red, green, blue) {
  return all(".screen canvas").filter(canvas => canvas.width && canvas.height).some(canvas => {
    const {data} = canvas.getContext("2d").getImageData(0, 0, canvas.width, canvas.height);
    return new Uint32Array(data.buffer).includes(new Uint32Array(Uint8Array.of(red, green, blue, 255).buffer)[0]);
  });
}

async function pressKey(key, windowsVirtualKeyCode, modifiers = 0) {
  for (const type of ["keyDown", "keyUp"]) await devTools("Input.dispatchKeyEvent", {type, key, windowsVirtualKeyCode, modifiers});
}

function paste(value) {
  const clipboardData = new DataTransfer();
  clipboardData.setData("text/plain", value);
  terminal.textarea.dispatchEvent(new ClipboardEvent("paste", {clipboardData, bubbles: true}));
}

// The terminal must fill its place to within a cell and the scroll bar, and the shell must know its size.
async function resize(width, height) {
  await devTools("Emulation.setDeviceMetricsOverride", {width, height, deviceScaleFactor: 1, mobile: false});
  await until(`a terminal that fits at ${width} pixels`, () => {
    const [place, drawn] = [".screen", ".xterm-screen"].map(selector => all(selector)[0].getBoundingClientRect());
    return [place.right - drawn.right, place.bottom - drawn.bottom].every(gap => gap >= 0 && gap < 45);
  });
  await enter("stty size");
  await seeLine(`${terminal.rows} ${terminal.cols}`);
}

async function openSession() {
  await press(`Shell in ${given.service}.1`);
  await until("the terminal", hasFocus);
  await until("the prompt", () => screenLines().some(line => line.endsWith("#")));
}

async function closeSession() {
  const {element} = terminal;
  await press("Close");
  await until("the disposal of the terminal", () => !document.querySelector("dialog") && !element.parentNode);
}

location.hash = "#/services";
await press(given.service);
await openSession();
await enter("echo $((6 * 7))");
await seeLine("42");
await resize(600, 700);
await resize(1360, 900);

// The theme's blue, as a background and as text.
if (isDrawn(0x6e, 0xa8, 0xfe)) throw new Error("blue is drawn too early");
await enter(String.raw`printf '\033[44m    \033[0m \033[31mred \033[1;32mgreen \033[0;34mblue\033[0m\n'`);
await until("blue on the canvas", () => isDrawn(0x6e, 0xa8, 0xfe));

paste("echo pasted ü € | wc -c\n");
await seeLine("14");
// This paste is longer than a message may be.
await enter("stty -echo; echo ready; head -n 1000 | wc -c; stty echo");
await seeLine("ready");
paste(`${"x".repeat(69)}\n`.repeat(1000));
await seeLine("70000");

// Tab and Escape belong to the shell; Shift+Tab leaves it.
await enter("echo keys; head -n 1 | od -An -tx1");
await seeLine("keys");
await pressKey("Tab", 9);
await pressKey("Escape", 27);
await enter("");
await seeLine("09 1b 0a");
await devTools("Page.captureScreenshot", {}, `${given.picture}.png`);
await pressKey("Tab", 9, 8);
await until("the focus outside of the terminal", () => !hasFocus());

const {x, y} = all(".xterm-screen")[0].getBoundingClientRect();
for (const type of ["mousePressed", "mouseReleased"]) {
  await devTools("Input.dispatchMouseEvent", {type, x: x + 50, y: y + 50, button: "left", clickCount: 1});
}
await until("the focus after a click", hasFocus);
await enter("echo last; exit 6");
await see("[role=status]", "The shell has exited with code 6.");
await seeLine("last");
await enter("ignored");
await closeSession();

// Closing in a flood leaves output pending, and `clear` adds an animation frame.
await openSession();
await enter("yes flood");
await seeLine("flood");
terminal.clear();
await closeSession();
await pause(500);
if (faults.length) throw new Error(faults.join("\n"));
return terminal.loadAddon ? "5" : "3";
