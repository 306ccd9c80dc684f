// The rights of the person who is logged in. They decide what the page offers; the daemon enforces them.
import {cluster} from "./page.js";

export const isAdmin = () => cluster.caller.Admin;
export const deploysAny = () => isAdmin() || cluster.caller.Deploy.length > 0;

// In a pattern, `*` stands for any text.
const matches = (pattern, name) =>
  new RegExp(`^${pattern.split("*").map(part => part.replace(/[\\^$.+?()[\]{}|]/g, "\\$&")).join(".*")}$`).test(name);

// Only administrators change what is outside of stacks.
export const mayDeploy = stack => isAdmin() || Boolean(stack) && cluster.caller.Deploy.some(pattern => matches(pattern, stack));

// The parts that `make` returns, or none. They are not even made, because some begin to ask the server.
export const onlyIf = (isAllowed, make) => isAllowed ? [make()].flat() : [];

export function roleText({Admin, Deploy, View}) {
  const lists = [["deploys", Deploy], ["views", View]].filter(([, stacks]) => stacks.length);
  return Admin ? "administrator" : lists.map(([verb, stacks]) => `${verb} ${stacks.join(", ")}`).join("; ");
}
