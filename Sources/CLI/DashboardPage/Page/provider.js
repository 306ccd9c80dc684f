// A login through the OpenID Connect provider. The browser keeps its attempt in the storage of this origin, which other
// ports of the host cannot read, and which another tab has too if the provider continues there.
import {button, element, put} from "./elements.js";
import {post} from "./requests.js";

const attemptKey = "providerAttempt";

const step = async (Step, fields) => (await post("oidc", {Step, ...fields})).json();

// Puts the provider's button into `parent`, if there is a provider.
export async function offerProvider(parent, Invitation) {
  const offer = await step("offer", {Invitation}), problem = element("p", {className: "bad", role: "alert"});
  const node = button(`Log in with ${offer.Name}`, async () => {
    if (node.ariaBusy) return;
    node.ariaBusy = "true";
    put(problem, "");
    try {
      const {URL: address, Attempt} = await step("begin", {Invitation});
      localStorage.setItem(attemptKey, JSON.stringify({Attempt, view: location.hash}));
      location.assign(address);
    } catch (error) {
      put(problem, error.message);
    }
    node.ariaBusy = null;
  }, "primary");
  parent.replaceChildren(node, problem);
  parent.hidden = !offer.Name;
  return offer;
}

// Returns the fragment of the view at which the login began. A wrong answer, as from another site's link, leaves the
// attempt for the right one.
export async function finishLogin(Answer) {
  const {Attempt, view} = JSON.parse(localStorage.getItem(attemptKey)) ?? {};
  await post("oidc", {Step: "finish", Attempt, Answer});
  localStorage.removeItem(attemptKey);
  return view?.startsWith("#/") ? view : "";
}
