"""A tab of Chromium that a test follows from page to page, which one script for browser.py cannot."""

import runpy
from pathlib import Path

from dashboard import BROWSER, SCRIPTS

PARTS = runpy.run_path(str(BROWSER))
PRELUDE = PARTS["DEV_TOOLS"] + (SCRIPTS / "user.js").read_text()


class Tab:
    """Accepts any certificate."""

    def __init__(self, folder: Path):
        self.browser = PARTS["Browser"](folder)
        target = self.browser.ask("Target.createTarget", url="about:blank")["targetId"]
        self.session = self.browser.ask("Target.attachToTarget", targetId=target, flatten=True)["sessionId"]
        self.browser.ask("Security.setIgnoreCertificateErrors", ignore=True)
        self.browser.ask("Runtime.enable", self.session)
        self.browser.ask("Runtime.addBinding", self.session, name="callDevTools")
        if self.browser.files:
            patterns = [{"resourceType": "Script", "requestStage": "Response", "urlPattern": "*:8443/*"}]
            self.browser.ask("Fetch.enable", self.session, patterns=patterns)

    def close(self) -> None:
        self.browser.process.kill()
        self.browser.process.wait()

    def open(self, url: str) -> None:
        self.browser.ask("Page.navigate", self.session, url=url)

    def run(self, script: str) -> object:
        """Runs a script with the functions of user.js. If the page is left meanwhile, it runs again on the next one."""
        question = {"expression": f"(async () => {{ {PRELUDE}\n{script} }})()", "awaitPromise": True,
                    "returnByValue": True}
        for _ in range(10):
            self.browser.wait_for_page(self.session)
            answer = self.browser.answer("Runtime.evaluate", self.session, question)
            if "error" not in answer:
                break
        if "exceptionDetails" in answer["result"]:
            raise AssertionError(PARTS["described"](answer["result"]["exceptionDetails"]))
        return answer["result"]["result"].get("value")
