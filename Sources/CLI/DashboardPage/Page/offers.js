// The data that a service's waiting tasks can continue with.
import {act} from "./actions.js";
import {backupSeconds} from "./data.js";
import {box, button, element, field, longField, match, section, table} from "./elements.js";
import {sentences} from "./remedies.js";
import {post, read} from "./requests.js";
import {isAdmin, onlyIf} from "./rights.js";

// Nodes measure volumes and managers read repositories for each answer.
const offerMilliseconds = 15000, noOfferMilliseconds = 4000;
// The services of one stack whose offers are asked for.
const askedServices = 5;

const isEmpty = choice => !choice.volume && !choice.backup;
const verbOf = choice => isEmpty(choice) ? "Start empty" : "Use";

const dataText = ({data, place, time, choice}) => `the ${data} ${choice.backup ? `of ${time}` : `on ${place}`}`;

const useData = ({choice, command, ...row}, done) => act({
  title: isEmpty(choice) ? "Start with an empty volume" : `Continue with ${dataText({choice, ...row})}`, verb: verbOf(choice), path: "remedy/data",
  isHarmful: isEmpty(choice) || choice.needsForce, seconds: backupSeconds, same: () => command, wish: () => choice, outcome: sentences, done,
  inputs: onlyIf(choice.needsForce, () => element("label", {className: "choice bad"}, element("input", {type: "checkbox", required: true}),
    "The unreachable node is off, so it no longer runs this task")),
  asksCost: async () => [...await (await post("remedy/data?dry-run=1", choice)).json(),
    "Nothing is deleted: a volume in the way is kept aside."].join("\n"),
  waiting: () => choice.backup ? "The cluster is restoring the backup. It goes on if you close this." : undefined,
});

export function dataOffers(service) {
  const list = box("");
  let askedAt = -Infinity, shown = "";
  const askSoon = () => { askedAt = -Infinity; };
  const part = offer => {
    const rows = table([field("Data", "data"), longField("Where", "place"), field("Time", "time"), field("Size", "size"),
      {title: "", parts: row => onlyIf(row.choice, () => Object.assign(button(verbOf(row.choice), () => useData(row, askSoon)),
        {ariaLabel: isEmpty(row.choice) ? null : `Use ${dataText(row)}`}))},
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
    if (!isWaiting || performance.now() - askedAt < (shown === "[]" ? noOfferMilliseconds : offerMilliseconds)) return;
    askedAt = performance.now();
    read(`services/${service}/data`).then(update, error => {
      shown = "";
      list.replaceChildren(element("p", {className: "bad"}, error.message));
    });
  }});
}

// The offers for a stack's services. A new task may wait for its data while the former one serves, which is no problem yet.
export function stackOffers() {
  const list = box("");
  const mayWait = row => isAdmin() && (row.Short || row.UpdateState === "updating");
  return Object.assign(list, {show: services =>
    match(list, services.filter(mayWait).slice(0, askedServices), row => row.ID, row => dataOffers(row.ID), node => node.show(true))});
}
