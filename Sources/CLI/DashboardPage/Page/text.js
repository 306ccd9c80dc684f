// The editor of one file in a volume. Bytes that the user has not changed are written back as they were.
import {dialog} from "./actions.js";
import {loadLibrary, modeOf} from "./editor.js";
import {box, button, element, put} from "./elements.js";
import {address, ask, changeSeconds} from "./requests.js";

const byteOrderMark = "\ufeff", conflict = 409;
// The open editor's text differs from its file.
let isEdited = () => false;
export const hasEditedText = () => isEdited();

// Returns the file's `text` for CodeMirror, and the function `encode` for the way back. Throws if it is not text.
export function decode(bytes) {
  let text, isUTF8 = true;
  try { text = new TextDecoder("utf-8", {fatal: true, ignoreBOM: true}).decode(bytes); } catch {
    isUTF8 = false;
    text = Array.from(bytes, byte => String.fromCharCode(byte)).join("");
  }
  // eslint-disable-next-line no-control-regex
  if (text.includes("\0") || !isUTF8 && /[\x01-\x08\x0e-\x1a\x1c-\x1f]/.test(text)) {
    throw new Error("This file is binary, or text in UTF-16, so the editor would damage it. Download it instead.");
  }
  const mark = text.startsWith(byteOrderMark) ? byteOrderMark : "";
  const isCRLF = text.includes("\r\n") && !/\r(?!\n)|(?<!\r)\n/.test(text);
  function encode(edited) {
    const whole = mark + (isCRLF ? edited.replaceAll("\n", "\r\n") : edited);
    if (isUTF8) return new TextEncoder().encode(whole);
    const foreign = [...whole].find(letter => letter.codePointAt(0) > 0xff);
    if (foreign) throw new Error(`Nothing was saved: this file is not in UTF-8, and Latin-1 has no ${foreign}.`);
    return Uint8Array.from(whole, letter => letter.charCodeAt(0));
  }
  const notes = [isUTF8 ? "UTF-8" : "Not UTF-8, so it is shown as Latin-1", isCRLF && "lines end with CR LF"];
  return {text: (isCRLF ? text.replaceAll("\r\n", "\n") : text).slice(mark.length), encode, note: notes.filter(Boolean).join("; ")};
}

// `place` is the file's query, `warnings` are the parts that precede a write, and `done` is called after one.
// Without `done`, the file is only shown.
export async function editText(title, place, warnings, done) {
  const [answer] = await Promise.all([ask(address("files/text", place), {}, changeSeconds), loadLibrary("codemirror", "editor")]);
  const file = decode(new Uint8Array(await answer.arrayBuffer())), version = decodeURIComponent(answer.headers.get("X-File-Version"));
  const code = box("code"), problem = element("p", {className: "bad cost", role: "alert"});
  const save = element("button", {className: "primary", hidden: !done}, "Save");
  const mayLeave = () => !isEdited() || confirm("Close without saving? Your changes are lost.");
  const form = element("form", {}, box("editor single", code), ...done ? warnings : [], problem, box("heading",
    element("span", {className: "faint"}, file.note), box("controls", button("Close", () => mayLeave() && node.close()), save)));
  const node = dialog(title, "wide", form);
  // With a stated separator, CodeMirror keeps the carriage returns of a file with mixed line ends as characters.
  const mirror = window.CodeMirror(code, {value: file.text, mode: modeOf(place.path), lineNumbers: true, readOnly: !done,
    lineSeparator: file.text.includes("\r") ? "\n" : null, screenReaderLabel: title, extraKeys: {"Shift-Tab": false}});
  mirror.focus();
  isEdited = () => node.open && mirror.getValue() !== file.text;
  node.oncancel = event => { if (!mayLeave()) event.preventDefault(); };
  form.onsubmit = async event => {
    event.preventDefault();
    if (save.ariaBusy === "true") return;
    save.ariaBusy = "true";
    try {
      await ask(address("transfer", {...place, version}), {method: "PUT", body: file.encode(mirror.getValue())}, changeSeconds);
      node.close();
      done();
    } catch (error) {
      const advice = "\nNothing was saved. Copy your changes, close the editor, and open the file again.";
      put(problem, error.message + (error.status === conflict ? advice : ""));
    }
    save.ariaBusy = "false";
  };
}
