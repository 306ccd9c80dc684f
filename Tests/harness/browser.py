#!/usr/bin/env python3
"""browser.py FOLDER LINK [WIDTH]: opens a page in headless Chromium, runs the JavaScript from standard input, and
prints its result. FOLDER is the browser's own directory, WIDTH the screen width. On failure, or after SECONDS (120),
exits with 1 and the page's text.

The script can `await devTools(method, parameters, file)`, which calls Chrome's DevTools protocol. With `file`, the
answer's `data`, such as a screenshot, is written there.

With SELF_SIGNED, the browser accepts any certificate.
With PAGE_FILES, the files of that folder replace those that the server has embedded, so they are tried without a build.
With PAGE_XTERM, the xterm.js of that folder replaces the embedded one. Tests/peers/xterm.sh gets both versions."""
import base64
import fcntl
import json
import mimetypes
import os
import runpy
import signal
import subprocess
import sys
import time
from pathlib import Path

OPTIONS = ["--headless", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage", "--hide-scrollbars", "--remote-debugging-pipe"]
# A replaced page has no address, so Chromium takes it for a public one and refuses its WebSockets to loopback.
REPLACING_OPTIONS = ["--disable-features=LocalNetworkAccessChecks"]
# The lowest descriptor for the pipes, above the fixed ones that Chromium uses.
FIRST_FREE = 10
COMMANDS, ANSWERS = 3, 4
EMBED = Path(__file__).resolve().parents[2] / "Sources/Tools/EmbedPage/embed.py"
DEV_TOOLS = """const devTools = (method, parameters = {}, file) => new Promise(resolve => {
  window.devToolsDone = resolve;
  callDevTools(JSON.stringify({method, parameters, file}));
});"""


def replacements():
    """The contents of the files that replace the server's, by name."""
    files = {}
    if folder := os.environ.get("PAGE_FILES"):
        files |= {path.name: path.read_bytes() for path in Path(folder).iterdir() if path.is_file()}
    if folder := os.environ.get("PAGE_XTERM"):
        files |= {name: text.encode() for name, text in runpy.run_path(str(EMBED))["xterm_files"](folder).items()}
    return files


def described(details):
    return details.get("exception", {}).get("description") or details["text"]


class Browser:
    """Speaks Chrome's DevTools protocol: JSON messages that end with a zero byte."""

    def __init__(self, folder):
        self.files = replacements()
        options = OPTIONS + (REPLACING_OPTIONS if self.files else [])
        if os.environ.get("SELF_SIGNED"):
            options.append("--ignore-certificate-errors")
        ends = [fcntl.fcntl(end, fcntl.F_DUPFD, FIRST_FREE) for end in os.pipe() + os.pipe()]

        def place():
            os.dup2(ends[0], COMMANDS)
            os.dup2(ends[3], ANSWERS)

        self.process = subprocess.Popen(
            ["chromium", *options, f"--user-data-dir={folder}", "about:blank"], preexec_fn=place,
            pass_fds=(COMMANDS, ANSWERS), stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        self.commands, self.answers = os.fdopen(ends[1], "wb", 0), os.fdopen(ends[2], "rb")
        for end in (ends[0], ends[3]):
            os.close(end)
        self.rest, self.number = b"", 0
        # The exceptions that the page's scripts have not caught.
        self.faults = []

    def ask(self, method, session=None, **parameters):
        answer = self.answer(method, session, parameters)
        if "error" in answer:
            sys.exit(f"browser.py: {method}: {answer['error']['message']}")
        return answer["result"]

    def wait_for_page(self, session):
        """Waits until the page has loaded. Requests sent during a navigation get no answer."""
        question = {"expression": "location.protocol != 'about:' && document.readyState == 'complete'"}
        while self.answer("Runtime.evaluate", session, question).get("result", {}).get("result", {}).get("value") is not True:
            time.sleep(0.05)

    def serve(self, session, method, parameters, file=None):
        """Answers the script's call of `devTools`."""
        result = self.ask(method, session, **parameters)
        if file:
            with open(file, "wb") as output:
                output.write(base64.b64decode(result["data"]))
        self.send("Runtime.evaluate", session, {"expression": "devToolsDone()"})

    def replace(self, session, paused):
        """Replaces a response with its file from PAGE_FILES or PAGE_XTERM, and keeps the server's policies."""
        file = paused["request"]["url"].split("/")[-1] or "page.html"
        request = {"requestId": paused["requestId"]}
        if file not in self.files:
            self.send("Fetch.continueRequest", session, request)
            return
        headers = [header for header in paused["responseHeaders"] if header["name"].endswith("Policy")]
        headers.append({"name": "Content-Type", "value": mimetypes.guess_type(file)[0]})
        body = base64.b64encode(self.files[file]).decode()
        self.send("Fetch.fulfillRequest", session, request | {"responseCode": 200, "responseHeaders": headers, "body": body})

    def send(self, method, session, parameters):
        self.number += 1
        message = {"id": self.number, "method": method, "params": parameters}
        if session:
            message["sessionId"] = session
        self.commands.write(json.dumps(message).encode() + b"\0")
        return self.number

    def answer(self, method, session, parameters):
        number = self.send(method, session, parameters)
        while True:
            while b"\0" not in self.rest:
                piece = os.read(self.answers.fileno(), 65536)
                if not piece:
                    sys.exit("browser.py: Chromium has ended")
                self.rest += piece
            text, self.rest = self.rest.split(b"\0", 1)
            answer = json.loads(text)
            if answer.get("id") == number:
                return answer
            if answer.get("method") == "Runtime.bindingCalled":
                self.serve(session, **json.loads(answer["params"]["payload"]))
            if answer.get("method") == "Runtime.exceptionThrown":
                self.faults.append(described(answer["params"]["exceptionDetails"]))
            if answer.get("method") == "Fetch.requestPaused":
                self.replace(session, answer["params"])


def main():
    folder, link, *width = sys.argv[1:]
    signal.alarm(int(os.environ.get("SECONDS", "120")))
    browser = Browser(folder)
    try:
        target = browser.ask("Target.createTarget", url="about:blank")["targetId"]
        session = browser.ask("Target.attachToTarget", targetId=target, flatten=True)["sessionId"]
        if width:
            browser.ask(
                "Emulation.setDeviceMetricsOverride", session, width=int(width[0]), height=800, deviceScaleFactor=1, mobile=True)
        if browser.files:
            kinds = ["Document", "Script", "Stylesheet"]
            browser.ask("Fetch.enable", session, patterns=[{"resourceType": kind, "requestStage": "Response"} for kind in kinds])
        browser.ask("Runtime.enable", session)
        browser.ask("Page.navigate", session, url=link)
        browser.wait_for_page(session)
        if browser.faults:
            sys.exit("browser.py: the page's scripts fail to load: " + "\n".join(browser.faults))
        browser.ask("Runtime.addBinding", session, name="callDevTools")
        script = f"(async () => {{ {DEV_TOOLS} {sys.stdin.read()} }})()"
        result = browser.ask("Runtime.evaluate", session, expression=script, awaitPromise=True, returnByValue=True)
        if "exceptionDetails" in result:
            sys.exit(described(result["exceptionDetails"]))
        print(result["result"].get("value", ""))
    finally:
        browser.process.kill()
        browser.process.wait()


if __name__ == "__main__":
    main()
