// Clicks and types like a user, and waits until the page shows the result. It precedes the scripts for browser.py.
const faults = [];
addEventListener("error", event => faults.push(event.message));
addEventListener("unhandledrejection", event => faults.push(String(event.reason)));
addEventListener("securitypolicyviolation", event => faults.push(`CSP: ${event.violatedDirective}`));

const pause = milliseconds => new Promise(resolve => setTimeout(resolve, milliseconds));

async function until(what, look, seconds = 30) {
  for (const end = Date.now() + seconds * 1000; Date.now() < end && !faults.length; await pause(50)) {
    const found = await look();
    if (found) return found;
  }
  throw new Error(`not seen: ${what}\n${faults.join("\n")}\n${document.body.innerText}`);
}

// While a dialog is open, users reach nothing else.
const all = selector => [...(document.querySelector("dialog") ?? document).querySelectorAll(selector)];
const text = selector => all(selector).map(node => node.innerText).join("\n");
const see = (selector, wanted, seconds) => until(`${wanted} in ${selector}`, () => text(selector).includes(wanted), seconds);

async function press(name) {
  const isReady = node => node.checkVisibility() && !node.disabled && node.ariaBusy !== "true";
  (await until(name, () => all("a, button").find(node => [node.innerText, node.ariaLabel].includes(name) && isReady(node)))).click();
  await pause(0);
}

const composeText = () => all(".CodeMirror")[0]?.CodeMirror.getValue();

// The selector `[name=compose]` stands for the file that the editor shows.
async function type(selector, value) {
  if (selector === "[name=compose]") return (await until("the editor", () => all(".CodeMirror")[0])).CodeMirror.setValue(value);
  const input = await until(selector, () => all(selector)[0]);
  input.value = value;
  input.dispatchEvent(new Event("input", {bubbles: true}));
}

async function logIn(name, password) {
  await until("the login form", () => all("#login")[0].checkVisibility());
  await type("#login [name=user]", name);
  await type("#login [name=password]", password);
  await press("Log in");
}

// Confirms the open dialog, which must show the command.
async function confirmWith(verb, same) {
  await see(".command", same);
  await press(verb);
  await until("the end of the dialog", () => !document.querySelector("dialog"));
}

// Types a line on the keyboard.
async function enter(line) {
  for (const key of line) await devTools("Input.dispatchKeyEvent", {type: "char", text: key, key});
  await devTools("Input.dispatchKeyEvent", {type: "keyDown", key: "Enter", windowsVirtualKeyCode: 13});
}

function mustFit(width) {
  const wide = document.documentElement.scrollWidth;
  if (wide > width) throw new Error(`${location.hash} is ${wide} pixels wide on a screen of ${width}`);
}

async function openTab(title) {
  (await until(`the tab ${title}`, () => all("[role=tab]").find(node => node.innerText === title))).click();
  await see("[aria-selected=true]", title);
}

// Saves pictures of a phone's screen and a desktop's, both of which the page must fit.
async function shootSizes(path) {
  for (const width of [390, 1360]) {
    await devTools("Emulation.setDeviceMetricsOverride", {width, height: 900, deviceScaleFactor: 1, mobile: width < 500});
    // CodeMirror adapts to a new size only after a delay.
    all(".CodeMirror")[0]?.CodeMirror.refresh();
    mustFit(width);
    await devTools("Page.captureScreenshot", {}, `${path}-${width}.png`);
  }
}
