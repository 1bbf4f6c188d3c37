"""tickets.py PORT NAME: starts Trac's web server for ./trac, and files tickets through its form."""

import http.cookiejar
import os
import re
import subprocess
import sys
import time
import urllib.parse
import urllib.request

name = sys.argv[2]
port = int(sys.argv[1]) + (name == "b")
url = f"http://127.0.0.1:{port}"
browser = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPCookieProcessor(http.cookiejar.CookieJar()))
with open(f"{name}.trac", "w") as log:
    server = subprocess.Popen([sys.executable, "-m", "trac.web.standalone", "-s", "-b", "127.0.0.1", "-p", str(port), "trac"], stdout=log, stderr=log)
try:
    while True:
        try:
            token = re.search(r'name="__FORM_TOKEN" value="(\w+)"', browser.open(f"{url}/newticket").read().decode())[1]
            break
        except urllib.error.URLError as error:
            if not isinstance(error.reason, ConnectionRefusedError) or server.poll() is not None:
                raise
            time.sleep(0.1)
    while not os.path.exists("over"):
        form = {"__FORM_TOKEN": token, "field_summary": name, "field_reporter": name, "submit": "Create ticket"}
        with browser.open(f"{url}/newticket", urllib.parse.urlencode(form).encode()) as answer:
            print(re.search(r"/ticket/(\d+)", answer.url)[1], name, flush=True)
finally:
    server.terminate()
