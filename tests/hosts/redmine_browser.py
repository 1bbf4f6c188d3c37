"""A user of Redmine, who logs in and uses its pages as a browser does. For redmine_users, and for tests/bench/redmine."""

from __future__ import annotations

import contextlib
import http.client
import re
import urllib.parse

# For `bin/rails runner`: what the user needs in a new Redmine.
PREPARE = 'User.find_by_login("admin").update!(must_change_passwd: false); Project.create!(name: "Shop", identifier: "shop")'
CONNECT_SECONDS, RESPONSE_SECONDS = 1, 25  # the second is above the busy timeout of the guide


class StatusError(http.client.HTTPException):
    pass


class Browser:
    def __init__(self, addresses: list[str], source: str = "") -> None:
        """ADDRESSES are those of the site's name. A request goes to the first that accepts a connection, and is never retried. SOURCE is the user's address."""
        self.addresses, self.source, self.cookie, self.token = addresses, source, "", ""

    def connect(self) -> http.client.HTTPConnection:
        for address in self.addresses:
            connection = http.client.HTTPConnection(address, timeout=CONNECT_SECONDS, source_address=(self.source, 0))
            with contextlib.suppress(OSError):
                connection.connect()
                connection.sock.settimeout(RESPONSE_SECONDS)
                return connection
        raise OSError("no address accepts a connection")

    def request(self, path: str, form: dict[str, str] | None = None) -> str:
        """Returns the page, or where Redmine redirects after it has accepted the form."""
        body = urllib.parse.urlencode({**form, "authenticity_token": self.token}) if form else None
        with contextlib.closing(self.connect()) as connection:
            connection.request("POST" if form else "GET", path, body, {"Cookie": self.cookie, "Content-Type": "application/x-www-form-urlencoded"})
            response = connection.getresponse()
            page = response.read().decode()
        if response.status != (302 if form else 200):
            raise StatusError(f"status {response.status}")
        self.cookie = response.getheader("Set-Cookie", self.cookie).split(";")[0]
        if found := re.search(r'name="csrf-token" content="([^"]+)"', page):
            self.token = found[1]
        return response.getheader("Location", page)

    def log_in(self) -> None:
        self.request("/login")
        self.request("/login", {"username": "admin", "password": "admin"})
        self.request("/my/account")

    def create_issue(self, subject: str) -> str:
        """Returns the path of its page."""
        path = urllib.parse.urlsplit(self.request("/projects/shop/issues", {"issue[subject]": subject})).path
        if not path.startswith("/issues/"):
            raise StatusError(f"redirected to {path}")
        return path

    def read_subject(self, path: str) -> str:
        found = re.search(r"<title>\w+ #\d+: (.*) - Shop - Redmine</title>", self.request(path))
        return found[1] if found else ""
