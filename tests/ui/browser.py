"""A page in headless Chromium, driven over a pipe with the DevTools protocol. Without a library: Debian has none."""

import base64
import json
import os
import pathlib
import select
import shutil
import subprocess
import tempfile
import time
from typing import Any, Self


class Browser:
    """One page. Use it in a with statement: the browser and its files are gone afterwards.

    With LOGIN, a name and a password, its user types them into the browser's first dialog, and cancels each later one.
    """

    def __init__(self, width: int, height: int, dark: bool = False, login: tuple[str, str] | None = None) -> None:
        self.files = tempfile.mkdtemp(prefix="quorate-ui-")
        to_browser, self.write = os.pipe()
        self.read, from_browser = os.pipe()

        def pipes() -> None:  # the browser reads from descriptor 3 and writes to 4
            a, b = os.dup(to_browser), os.dup(from_browser)
            os.dup2(a, 3)
            os.dup2(b, 4)

        self.process = subprocess.Popen(
            ["chromium", "--headless", "--no-sandbox", "--disable-gpu", "--remote-debugging-pipe", "--no-first-run",
             "--disable-background-networking", "--disable-component-update", "--hide-scrollbars",
             f"--user-data-dir={self.files}", "about:blank"],
            preexec_fn=pipes, close_fds=False, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
            env={**os.environ, "TMPDIR": self.files})
        os.close(to_browser)
        os.close(from_browser)
        self.buffer = b""
        self.number = 0
        self.session: str | None = None
        self.problems: list[str] = []
        self.login, self.watches_dialogs = login, login is not None
        self.dialogs = 0  # for a login
        self.requests: list[dict[str, Any]] = []  # after Network.enable
        self.size, self.dark = (width, height), dark
        self.new_tab()

    def new_tab(self) -> str:
        """Opens a tab, to which all calls go from now on. Returns the value of the attribute `session` that selects it."""
        self.session = None
        target = self.call("Target.createTarget", url="about:blank")["targetId"]
        self.session = str(self.call("Target.attachToTarget", targetId=target, flatten=True)["sessionId"])
        self.call("Runtime.enable")
        self.call("Log.enable")
        self.resize(*self.size)
        if self.watches_dialogs:
            self.call("Fetch.enable", handleAuthRequests=True)
        if self.dark:
            self.call("Emulation.setEmulatedMedia", features=[{"name": "prefers-color-scheme", "value": "dark"}])
        return self.session

    def resize(self, width: int, height: int) -> None:
        self.call("Emulation.setDeviceMetricsOverride", width=width, height=height, deviceScaleFactor=1, mobile=width < 600)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        try:
            self.call("Browser.close")  # unlike a signal, it ends the processes that write files first
            self.process.wait(10)
        except (OSError, RuntimeError, subprocess.TimeoutExpired):
            self.process.kill()
            self.process.wait()
        os.close(self.write)
        os.close(self.read)
        shutil.rmtree(self.files, ignore_errors=True)

    def message(self, until: float) -> dict[str, Any]:
        while b"\0" not in self.buffer:
            left = until - time.monotonic()
            if left <= 0 or not select.select([self.read], [], [], left)[0]:
                raise TimeoutError("the browser does not answer")
            self.buffer += os.read(self.read, 1 << 20)
        text, self.buffer = self.buffer.split(b"\0", 1)
        message: dict[str, Any] = json.loads(text)
        return message

    def send(self, method: str, **parameters: Any) -> int:
        self.number += 1
        question = {"id": self.number, "method": method, "params": parameters}
        if self.session is not None:
            question["sessionId"] = self.session
        os.write(self.write, json.dumps(question).encode() + b"\0")
        return self.number

    def call(self, method: str, **parameters: Any) -> dict[str, Any]:
        number = self.send(method, **parameters)
        until = time.monotonic() + 60
        while True:
            message = self.message(until)
            self.note(message)
            if message.get("id") == number:
                if "error" in message:
                    raise RuntimeError(f"{method}: {message['error']['message']}")
                result: dict[str, Any] = message["result"]
                return result

    def note(self, message: dict[str, Any]) -> None:
        """Keeps exceptions of the page, and what it was refused; answers dialogs."""
        if message.get("method") == "Runtime.exceptionThrown":
            details = message["params"]["exceptionDetails"]
            self.problems.append(details.get("exception", {}).get("description", details["text"]))
        elif message.get("method") == "Log.entryAdded" and message["params"]["entry"]["source"] in ("security", "javascript"):
            self.problems.append(message["params"]["entry"]["text"])
        elif message.get("method") == "Network.requestWillBeSent":
            self.requests.append(message["params"]["request"])
        elif message.get("method") == "Fetch.requestPaused" and "responseStatusCode" in message["params"]:
            self.send("Fetch.failRequest", requestId=message["params"]["requestId"], errorReason="ConnectionReset")
            self.send("Fetch.disable")
        elif message.get("method") == "Fetch.requestPaused":
            self.send("Fetch.continueRequest", requestId=message["params"]["requestId"])
        elif message.get("method") == "Fetch.authRequired":
            self.dialogs += 1
            answer = {"response": "CancelAuth"}
            if self.login:
                answer = {"response": "ProvideCredentials", "username": self.login[0], "password": self.login[1]}
                self.login = None
            self.send("Fetch.continueWithAuth", requestId=message["params"]["requestId"], authChallengeResponse=answer)

    def lose_next_answer(self, pattern: str) -> None:
        """The next request to a URL like PATTERN reaches the server, but the page gets an error of the network."""
        self.call("Fetch.enable", patterns=[{"urlPattern": pattern, "requestStage": "Response"}])

    def open(self, url: str) -> None:
        self.call("Page.navigate", url=url)

    def value(self, expression: str) -> Any:
        result = self.call("Runtime.evaluate", expression=expression, returnByValue=True, awaitPromise=True)
        if "exceptionDetails" in result:
            raise RuntimeError(result["exceptionDetails"]["exception"]["description"])
        return result["result"].get("value")

    def holds(self, expression: str) -> bool:
        """Whether EXPRESSION is true; what it reads may not be there yet."""
        try:
            return bool(self.value(f"(() => {{ try {{ return !!({expression}); }} catch {{ return false; }} }})()"))
        except RuntimeError as error:
            if "navigated" not in str(error) and "context" not in str(error):
                raise
            return False

    def wait(self, expression: str, seconds: float = 60) -> None:
        until = time.monotonic() + seconds
        while not self.holds(expression):
            if time.monotonic() > until:
                text = self.value("document.body.innerText")
                raise TimeoutError(f"never true: {expression}\n{text}")
            time.sleep(0.1)

    def press(self, key: str, code: int = 0, text: str = "", control: bool = False) -> None:
        for kind in ("keyDown", "keyUp"):
            self.call("Input.dispatchKeyEvent", type=kind, key=key, windowsVirtualKeyCode=code, text=text if kind == "keyDown" else "",
                      modifiers=2 if control else 0)

    def type(self, text: str) -> None:
        self.call("Input.insertText", text=text)

    def click(self, selector: str) -> None:
        element = f"document.querySelector({json.dumps(selector)})"
        self.wait(f"{element}.checkVisibility() && !{element}.disabled")
        self.value(f"{element}.click()")

    def sign_in(self, name: str, password: str) -> None:
        """Fills in the page's form, and sends it by keyboard."""
        for field, text in (("username", name), ("password", password)):
            self.wait(f"document.getElementById('{field}').checkVisibility()")
            self.value(f"document.getElementById('{field}').focus(); document.activeElement.select()")
            self.type(text)
        self.press("Enter", 13, "\r")

    def texts(self, selector: str) -> Any:
        return self.value(f"[...document.querySelectorAll({json.dumps(selector)})].map((element) => element.textContent)")

    def download(self, selector: str) -> str:
        """Clicks SELECTOR, and returns the text of the CSV file that the browser saves."""
        folder, until = pathlib.Path(tempfile.mkdtemp(dir=self.files)), time.monotonic() + 300
        self.call("Browser.setDownloadBehavior", behavior="allow", downloadPath=str(folder))
        self.click(selector)
        while not (saved := [file for file in folder.glob("*.csv") if file.stat().st_size]):
            if time.monotonic() > until:
                raise TimeoutError(f"nothing was saved\n{self.value('document.body.innerText')}")
            time.sleep(0.1)
        return saved[0].read_bytes().decode("utf-8-sig")

    def picture(self, path: str, height: int = 0) -> None:
        height = height or self.value("document.documentElement.scrollHeight")
        width = self.value("document.documentElement.clientWidth")
        data = self.call("Page.captureScreenshot", captureBeyondViewport=True,
                         clip={"x": 0, "y": 0, "width": width, "height": height, "scale": 1})["data"]
        with open(path, "wb") as file:
            file.write(base64.b64decode(data))
