"""The console in Chromium."""

import functools
import mimetypes
import os
import pathlib
import urllib.parse

from playwright.sync_api import (
    Browser,
    ConsoleMessage,
    Locator,
    Route,
    StorageState,
    expect,
)

from .api import Api

TIMEOUT_MS = 20_000
HEIGHT = 900
NARROW_WIDTH = 400
#: The router has ended the previous view when the listeners of `hashchange` have run.
NAVIGATE = """(address) => new Promise((resolve) => {
  addEventListener("hashchange", () => resolve(), { once: true });
  history.replaceState(null, "", "#/elsewhere");
  location.hash = address;
})"""
REPORT_VIOLATIONS = """addEventListener("securitypolicyviolation", (event) =>
  console.error(`The page violates ${event.violatedDirective}: ${event.blockedURI} ${event.sample}`))"""
RUN_AXE = """async () => (await axe.run({ preload: false, resultTypes: ["violations"] })).violations.flatMap((rule) =>
  rule.nodes.slice(0, 3).map((node) => `${rule.id}: ${node.html.slice(0, 200)}: ${node.failureSummary}`))"""
OVERFLOW = "document.documentElement.scrollWidth - document.documentElement.clientWidth"


class Console:
    """A tab with its own storage. `problems` collects the errors of the page."""

    def __init__(self, browser: Browser, url: str, token: str | None, width: int, dark: bool):
        self.url, self.problems = url, list[str]()
        self._width, self._is_dark = width, dark
        storage: StorageState = {"cookies": [], "origins": []}
        if token is not None:
            storage["origins"] = [{"origin": url, "localStorage": [{"name": "ailurus.session", "value": token}]}]
        self.context = browser.new_context(storage_state=storage, timezone_id="UTC", reduced_motion="reduce")
        self.context.set_default_timeout(TIMEOUT_MS)
        self.context.add_init_script(REPORT_VIOLATIONS)
        self.context.on("console", self._on_message)
        self.context.on("weberror", lambda error: self.problems.append(error.error.stack or error.error.message))
        if folder := os.environ.get("CONSOLE_WEB"):
            self._serve_from(pathlib.Path(folder))
        self.page = self.context.new_page()
        self._show_as(width, dark)

    def goto(self, address: str) -> None:
        """Opens a view such as `#/topics`, and waits until it has loaded."""
        if self.page.url.startswith(f"{self.url}/console/"):
            self.page.evaluate(NAVIGATE, address)
        else:
            self.page.goto(f"{self.url}/console/{address}")
        self.settle()

    def settle(self) -> None:
        """Waits until the page shows something, and no part of it is loading."""
        self.page.locator("body:has(main h1):not(:has(.loading, [aria-busy=true]))").wait_for()

    @property
    def dialog(self) -> Locator:
        """The dialog that was opened last."""
        return self.page.locator("dialog[open]").last

    def toast(self, text: str) -> None:
        """Waits for a message with this text."""
        expect(self.page.locator(".toast", has_text=text).last).to_be_visible()

    def row(self, text: str) -> Locator:
        """Returns the rows of tables that contain a text."""
        return self.page.locator("tbody tr", has_text=text)

    def check(self) -> None:
        """Checks the view with axe-core, and that it needs no sideways scrolling in a narrow window."""
        self.settle()
        if not self.page.evaluate("'axe' in window"):
            self.page.evaluate(_axe_source())
        violations = self.page.evaluate(RUN_AXE)
        assert not violations, "\n".join(violations)
        self._show_as(NARROW_WIDTH, self._is_dark)
        overflow = self.page.evaluate(OVERFLOW)
        self._show_as(self._width, self._is_dark)
        assert overflow <= 0, f"the page is {overflow} px too wide for a window of {NARROW_WIDTH} px"

    def screenshot(self, name: str, dark: bool = False, width: int | None = None) -> None:
        """Saves a picture of the page in the folder CONSOLE_SHOTS, if that variable is set."""
        if folder := os.environ.get("CONSOLE_SHOTS"):
            self._show_as(width or self._width, dark or self._is_dark)
            self.page.screenshot(path=pathlib.Path(folder) / f"{name}.png", full_page=self.dialog.count() == 0)
            self._show_as(self._width, self._is_dark)

    def _show_as(self, width: int, dark: bool) -> None:
        self.page.set_viewport_size({"width": width, "height": HEIGHT})
        self.page.emulate_media(color_scheme="dark" if dark else "light")

    def _on_message(self, message: ConsoleMessage) -> None:
        # The browser logs each refusal of the API, and each request to a killed broker.
        is_expected = message.text.startswith("Failed to load resource") and (
            "/api/v1/" in message.location["url"] or "net::ERR_" in message.text
        )
        if message.type == "error" and not is_expected:
            self.problems.append(f"{message.text} ({message.location['url']})")

    def _serve_from(self, folder: pathlib.Path) -> None:
        """Serves the page's files from the disk, with the broker's security policy."""
        headers = Api(self.url).http.get(f"{self.url}/console/", timeout=TIMEOUT_MS / 1000).headers
        policy = {name: value for name, value in headers.items() if name.lower() == "content-security-policy"}

        def serve(route: Route) -> None:
            name = urllib.parse.urlsplit(route.request.url).path.partition("/console/")[2]
            file = folder / (name or "index.html")
            if file.is_file():
                route.fulfill(body=file.read_bytes(), content_type=mimetypes.guess_type(file)[0], headers=policy)
            else:
                route.fulfill(status=404)

        self.context.route(f"{self.url}/console/**", serve)


@functools.cache
def _axe_source() -> str:
    return pathlib.Path(os.environ["CONSOLE_AXE"]).read_text()
