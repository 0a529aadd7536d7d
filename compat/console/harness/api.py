"""A client of the console's HTTP API."""

import base64
import time
from typing import Any, NamedTuple

import requests

TIMEOUT_SECONDS = 30


class Refusal(NamedTuple):
    """An error of the API."""

    status: int
    code: str
    message: str

    @staticmethod
    def of(response: requests.Response) -> Refusal:
        """Checks that a response is an error in the API's format."""
        assert response.status_code >= 400, f"{response.url} was not refused: {response.text[:500]}"
        error = response.json()["error"]
        assert error["code"] and error["message"], error
        return Refusal(response.status_code, error["code"], error["message"])


class Api:
    """Sends requests to one broker, in the session of a user if `credentials` are given."""

    def __init__(self, url: str, credentials: tuple[str, str] | None = None):
        self.url = f"{url}/api/v1"
        self.http = requests.Session()
        # Proxies of the environment must not get requests for the local brokers.
        self.http.trust_env = False
        self.token: str | None = None
        if credentials is not None:
            # requests would encode them in Latin-1.
            headers = {"Authorization": f"Basic {base64.b64encode(':'.join(credentials).encode()).decode()}"}
            response = self.http.post(f"{self.url}/session", headers=headers, timeout=TIMEOUT_SECONDS)
            self.token = _json(response)["token"]
            self.http.headers["Authorization"] = f"Session {self.token}"

    def request(self, method: str, path: str, body: Any = None, /, **query: Any) -> requests.Response:
        """Sends a request with a JSON body to a path below `/api/v1`."""
        params = {name: str(value).lower() if isinstance(value, bool) else value for name, value in query.items()}
        return self.http.request(method, self.url + path, json=body, params=params, timeout=TIMEOUT_SECONDS)

    def refused(self, method: str, path: str, body: Any = None, /, **query: Any) -> Refusal:
        """Sends a request that must fail."""
        return Refusal.of(self.request(method, path, query.pop("body", body), **query))

    def get(self, path: str, /, **query: Any) -> Any:
        """Returns the JSON of a request that must succeed, as do the methods below."""
        return _json(self.request("GET", path, **query))

    def post(self, path: str, /, body: Any = None, **query: Any) -> Any:
        return _json(self.request("POST", path, body, **query))

    def put(self, path: str, /, body: Any = None, **query: Any) -> Any:
        return _json(self.request("PUT", path, body, **query))

    def patch(self, path: str, /, body: Any = None, **query: Any) -> Any:
        return _json(self.request("PATCH", path, body, **query))

    def delete(self, path: str, /, body: Any = None, **query: Any) -> Any:
        return _json(self.request("DELETE", path, body, **query))

    def search_page(self, topic: str, request: dict[str, Any], first: Any = None) -> Any:
        """Continues a search while its responses end with `budget`, as they can on a slow machine.

        Returns the last response with the records of all. `first` is a response that has arrived already.
        """
        path, deadline = f"/topics/{topic}/records/search", time.monotonic() + TIMEOUT_SECONDS
        page = first or self.post(path, request)
        records = page["records"]
        while page["outcome"] == "budget":
            assert time.monotonic() < deadline, f"the search has not ended: {page['progress']}"
            rest = {"limit": request["limit"] - len(records)} if "limit" in request else {}
            page = self.post(path, request | rest | {"cursor": page["cursor"]})
            records += page["records"]
        return page | {"records": records}


def _json(response: requests.Response) -> Any:
    request = f"{response.request.method} {response.url}"
    assert 200 <= response.status_code < 300, f"{request} gave {response.status_code}: {response.text[:500]}"
    return response.json() if response.content else None
