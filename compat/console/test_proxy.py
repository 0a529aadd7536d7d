"""The console behind a reverse proxy that serves it below a prefix."""

import contextlib
import http.client
import http.server
import threading
import urllib.parse
from collections.abc import Callable, Iterator

from harness import Api, Cluster, Console, eventually, unique
from playwright.sync_api import expect

PREFIX = "/tools/kafka"


@contextlib.contextmanager
def proxy(broker_url: str) -> Iterator[str]:
    """Serves a broker below `PREFIX` on the loopback address, and yields that URL. Like nginx, it replaces `Host`."""

    class Forwarder(http.server.BaseHTTPRequestHandler):
        def forward(self) -> None:
            if not self.path.startswith(f"{PREFIX}/"):
                return self.send_error(404)
            headers = {name: value for name, value in self.headers.items() if name.lower() != "host"}
            headers["X-Forwarded-For"] = self.client_address[0]
            body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
            broker = http.client.HTTPConnection(urllib.parse.urlsplit(broker_url).netloc, timeout=30)
            # The browser drops its requests when it leaves a view.
            with contextlib.closing(broker), contextlib.suppress(BrokenPipeError, ConnectionResetError):
                broker.request(self.command, self.path.removeprefix(PREFIX), body or None, headers)
                response = broker.getresponse()
                self.send_response_only(response.status)
                for name, value in response.getheaders():
                    if name.lower() not in ("connection", "transfer-encoding"):
                        self.send_header(name, value)
                self.end_headers()
                self.wfile.write(response.read())

        do_GET = do_POST = do_DELETE = forward

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Forwarder) as server:
        threading.Thread(target=server.serve_forever, args=[0.05]).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}{PREFIX}"
        finally:
            server.shutdown()


def test_a_user_signs_in_and_creates_a_topic_below_a_prefix(dev: Cluster, open_console: Callable[..., Console]) -> None:
    user, topic = dev.add_user(unique("proxied")), unique("proxied")
    eventually(lambda: Api(dev.urls[0], (user, dev.password(user))))
    with proxy(dev.urls[0]) as url:
        assert Api(url).http.get(f"{url}/console", timeout=30).url == f"{url}/console/"
        console, requested = open_console(dev, user=None, url=url), list[str]()
        page = console.page
        page.on("request", lambda request: requested.append(request.url))
        console.goto("#/topics")
        # Without the proxy, this broker admits the browser's address without credentials.
        page.get_by_label("User name").fill(user)
        page.locator("input[name=password]").fill(dev.password(user))
        page.keyboard.press("Enter")
        expect(page.locator(".account-name")).to_have_text(user)
        page.get_by_role("button", name="Create topic").first.click()
        console.dialog.get_by_label("Name").fill(topic)
        console.dialog.get_by_role("button", name="Create").click()
        expect(page.get_by_role("heading", level=1)).to_have_text(topic)
        assert page.url == f"{url}/console/#/topics/{topic}"
        eventually(lambda: topic in dev.admin.list_topics(timeout=30).topics)
        assert [each for each in requested if not each.startswith(f"{url}/")] == []
        page.close()
