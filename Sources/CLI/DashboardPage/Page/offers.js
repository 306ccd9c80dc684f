// The data that a service's waiting tasks can continue with.
import {box, commandLine, element, field, longField, section, table} from "./elements.js";
import {read} from "./requests.js";

// Nodes measure volumes and managers read repositories for each answer.
const offerMilliseconds = 15000;

export function dataOffers(service) {
  const list = box("");
  let askedAt = -Infinity, shown = "";
  const part = offer => {
    const rows = table([field("Data", "data"), longField("Where", "place"), field("Time", "time"), field("Size", "size"),
      {title: "To continue with it", isLong: true, parts: row => row.command ? [commandLine(row.command)] : []},
    ], "", row => offer.rows.indexOf(row));
    rows.show(offer.rows);
    return section(offer.title, [], rows, ...offer.notes.map(note => element("p", {className: "faint"}, note)));
  };
  const update = offers => {
    if (shown !== JSON.stringify(offers)) list.replaceChildren(...offers.map(part));
    shown = JSON.stringify(offers);
  };
  return Object.assign(list, {hidden: true, show(isWaiting) {
    list.hidden = !isWaiting;
    if (!isWaiting || performance.now() - askedAt < offerMilliseconds) return;
    askedAt = performance.now();
    read(`services/${service}/data`).then(update, error => {
      shown = "";
      list.replaceChildren(element("p", {className: "bad"}, error.message));
    });
  }});
}
