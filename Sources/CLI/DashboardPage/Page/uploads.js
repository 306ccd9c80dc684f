// The uploads of the tab Files. They run one after the other, and go on while the user looks at other views.
import {fileSize} from "./data.js";
import {box, element, put, rowButton, say} from "./elements.js";
import {address, pageKey} from "./requests.js";

export const uploadList = element("ul", {className: "uploads", ariaLabel: "Uploads"});
let queue = Promise.resolve(), unfinished = 0;
addEventListener("beforeunload", event => { if (unfinished) event.preventDefault(); });

// `fetch` does not report the progress of a request's body.
const send = (request, query, file) => new Promise((resolve, reject) => {
  request.open("PUT", address("transfer", query));
  request.setRequestHeader("X-Page-Key", pageKey);
  request.onabort = resolve;
  request.onerror = () => reject(new Error("The connection has ended, or the file cannot be read."));
  request.onload = () => {
    const isPlain = request.getResponseHeader("Content-Type")?.startsWith("text/plain");
    if (request.status === 200) resolve();
    else reject(new Error(isPlain ? request.responseText.trim() : `A reverse proxy has answered with status ${request.status}.`));
  };
  request.send(file);
});

// `query` names the file and what it may replace. `done` is called once it has arrived.
export function upload(title, query, file, done) {
  const request = new XMLHttpRequest(), state = element("span", {className: "faint"}, "waiting");
  const bar = element("progress", {max: file.size || 1, value: 0, ariaLabel: `Upload of ${title}`});
  let isCancelled = false;
  const cancel = rowButton("Cancel", `the upload of ${title}`, () => {
    isCancelled = true;
    request.abort();
    row.remove();
  });
  const row = element("li", {className: "card"}, element("strong", {}, title), bar, box("controls", state, cancel));
  request.upload.onprogress = ({loaded}) => {
    bar.value = loaded;
    put(state, `${fileSize(loaded)} of ${fileSize(file.size)}`);
  };
  uploadList.append(row);
  unfinished += 1;
  queue = queue.then(async () => {
    try {
      if (!isCancelled) await send(request, query, file);
      row.remove();
      if (!isCancelled) say(`Uploaded ${title}.`, "good");
      done();
    } catch (error) {
      // The row keeps the reason, because the next upload's notice replaces this one.
      bar.replaceWith(element("span", {className: "bad"}, error.message));
      state.remove();
      cancel.replaceWith(rowButton("Dismiss", `the upload of ${title}`, () => row.remove()));
      if (!row.isConnected) say(`${title} was not uploaded: ${error.message}`);
    }
    unfinished -= 1;
  });
}
