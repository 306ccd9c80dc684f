// The page to which the provider sends a browser back, and at which an invitation begins. It is static, and posts the
// provider's answer itself, so the dashboard can go on refusing all requests that come from other sites.
import {get, put} from "./elements.js";
import {finishLogin, offerProvider} from "./provider.js";

const answer = Object.fromEntries(new URLSearchParams(location.search));
const invitation = /^#invited=(\w+)$/.exec(location.hash)?.[1];
window.onhashchange = () => location.reload();

async function go() {
  if (invitation) {
    const {User} = await offerProvider(get("provider"), invitation);
    return put(get("summary"), `You are invited as ${User}. The account with which you log in now becomes that user.`);
  }
  // The code must not stay in the browser's history.
  history.replaceState(null, "", location.pathname);
  location.replace(`./${await finishLogin(answer)}`);
}

go().catch(error => {
  get("summary").className = "bad";
  put(get("summary"), `You are not logged in: ${error.message}`);
  get("back").hidden = false;
});
