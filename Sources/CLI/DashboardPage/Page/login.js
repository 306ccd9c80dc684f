// The forms that log in: with a password, or by choosing a password at a one-time link.
import {get, link, put, say} from "./elements.js";
import {cluster, look, summarize, view} from "./page.js";
import {offerProvider} from "./provider.js";
import {ask, post} from "./requests.js";

const needsCode = 428;

export const welcomeSecret = () => /^#welcome=(\w+)$/.exec(location.hash)?.[1];

// Reloads when the login has expired, to clear the cluster's data from the page.
export function askPassword() {
  if (view?.hasDraft?.()) return summarize("The login has ended. Log in in another tab, or copy your text and reload.", "old");
  if (cluster) return location.reload();
  if (!get("login").hidden) return;
  summarize("", "");
  get("login").hidden = false;
  get("login").user.focus();
  offerProvider(get("provider")).catch(error => put(get("login-problem"), error.message));
}

export async function greet() {
  try {
    get("welcome").user.value = (await (await post("login", {link: welcomeSecret()})).json()).name;
    summarize("", "");
    get("welcome").hidden = false;
    get("welcome").password.focus();
  } catch (error) {
    summarize(error.message, "state bad");
    get("summary").append(" ", link("Log in", "./"));
  }
}

// `proofOf` returns the request. After a refusal, the field that `faultyOf` returns is selected.
function onLogin(id, proofOf, faultyOf) {
  const form = get(id);
  form.onsubmit = async event => {
    event.preventDefault();
    if (form.ariaBusy) return;
    form.ariaBusy = "true";
    try {
      await post("login", proofOf(form));
      if (welcomeSecret()) history.replaceState(null, "", "#/");
      form.reset();
      get("welcome").hidden = get("code").hidden = true;
      put(get(`${id}-problem`), "");
      look();
    } catch (error) {
      const isFirst = error.status === needsCode && get("code").hidden;
      if (isFirst) get("code").hidden = false;
      put(get(`${id}-problem`), isFirst ? "" : error.message);
      faultyOf(form).focus();
      faultyOf(form).select();
    }
    form.ariaBusy = null;
  };
}

onLogin("login", ({user, password, code, stays}) =>
  ({name: user.value, password: password.value, code: code.value || undefined, stays: stays.checked}),
form => get("code").hidden ? form.password : form.code);
onLogin("welcome", ({password, again}) => {
  if (password.value !== again.value) throw new Error("The two passwords differ.");
  return {link: welcomeSecret(), password: password.value};
}, form => form.password);
get("leave").onclick = () => ask("logout", {method: "POST"}).then(() => location.reload(), error => say(error.message));
