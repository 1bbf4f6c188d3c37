"""The nodes of a test in a browser. Its command line is DIRECTORY_OF_PROGRAMS [PICTURES [TEST ...]]."""

import json
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import unittest
import urllib.request

programs, pictures = sys.argv[1], sys.argv[2] if len(sys.argv) > 2 else None


class Cluster(unittest.TestCase):
    """Nodes that a browser shows."""

    nodes = 3
    accounts: list[dict[str, object]] = []
    flags: list[str] = []  # of the nodes; DIR stands for the test's directory
    options: list[str] = []  # of quorate local start

    def run_quorate(self, *arguments):
        return subprocess.run([f"{programs}/quorate", *arguments], check=True, capture_output=True, text=True,
                              timeout=90).stdout

    def setUp(self):
        self.directory = tempfile.mkdtemp(prefix="quorate-ui-")
        self.addCleanup(shutil.rmtree, self.directory, ignore_errors=True)
        self.addCleanup(subprocess.run, [f"{programs}/quorate", "local", "stop", "--dir", self.directory],
                        capture_output=True, timeout=90)
        flags = [flag.replace("DIR", self.directory) for flag in self.flags]
        if self.accounts:
            flags += ["--auth", self.write_accounts(self.accounts)]
        started = json.loads(self.run_quorate("local", "start", "--dir", self.directory, "--nodes", str(self.nodes), "--http-port", "0",
                                              "--json", *self.options, "--", *flags))
        self.url = dict(enumerate(started["endpoints"], 1))

    def write_accounts(self, accounts):
        file = pathlib.Path(self.directory, "accounts.json")
        file.touch(0o600)
        file.write_text(json.dumps(accounts))
        return str(file)

    def type_sql(self, page, statement):
        page.click("a[href='#sql']")
        page.wait("!document.getElementById('tab-sql').hidden")
        page.value("document.getElementById('statement').select()")
        page.type(statement)

    def run_by_keyboard(self, page, statement):
        """Types STATEMENT and Ctrl+Enter; returns the cells, or what the page says in place of them."""
        self.type_sql(page, statement)
        page.press("Enter", 13, control=True)
        page.wait("!['', 'running'].includes(document.getElementById('outcome').textContent)")
        if page.value("document.getElementById('outcome').className") == "bad":
            return page.value("document.getElementById('outcome').textContent")
        return page.value("[...document.querySelectorAll('#rows td')].map((d) => d.textContent)")

    def sql(self, statement):
        request = urllib.request.Request(self.url[1] + "/db/execute", json.dumps([statement]).encode(),
                                         {"Content-Type": "application/json"})
        with urllib.request.urlopen(request, timeout=300) as answer:
            self.assertNotIn("error", answer.read().decode())

    def leader(self):
        with urllib.request.urlopen(self.url[1] + "/status?key=quorate.leader", timeout=30) as answer:
            return int(answer.read())

    def picture(self, page, name):
        if pictures:
            page.picture(os.path.join(pictures, f"{name}.png"))

    def assert_fits(self, page):
        """Nothing makes the page wider than the window."""
        self.assertEqual(page.value("document.documentElement.scrollWidth"), page.value("document.documentElement.clientWidth"))


STATE = "document.getElementById('state')"
# These clusters make no backups, and that is all that the page finds.
WELL = f"({STATE}.className == 'warn' && [...document.querySelectorAll('#findings li')].every((li) => li.textContent.startsWith('No backup is configured')))"
ROLES = "[...document.querySelectorAll('article h3 > :nth-child(2)')].map((role) => role.textContent)"


def main():
    if shutil.which("chromium") is None:
        print("left out: chromium is not installed (scripts/install-deps --test)")
        sys.exit(77)
    unittest.main(argv=sys.argv[:1] + sys.argv[3:])
