"""locked_out.py URL...: writes in several ways at once through each node, with a short timeout, and prints the code and the text of each refusal."""

import concurrent.futures
import json
import sqlite3
import sys
import urllib.error
import urllib.request

import quorate

WRITE = "INSERT INTO t VALUES (0)"
WAYS = [WRITE], ["BEGIN IMMEDIATE", "SELECT n FROM t"], ["BEGIN", WRITE, "COMMIT"]


def by_package(url, statements):
    db = quorate.connect(url, timeout=2, isolation_level=None)
    try:
        for sql in statements:
            db.execute(sql)
    except sqlite3.Error as error:
        return f"{error.sqlite_errorname} {error}"
    finally:
        db.close()


def by_hrana(url, statements):
    body = {"requests": [*({"type": "execute", "stmt": {"sql": sql}} for sql in statements), {"type": "close"}]}
    try:
        with urllib.request.urlopen(url + "/v3/pipeline?timeout=1s", json.dumps(body).encode()) as answer:
            error = json.load(answer)["results"][0].get("error")
    except urllib.error.HTTPError as refusal:
        error = json.load(refusal)
    return error and f"{error['code']} {error['message']}"


with concurrent.futures.ThreadPoolExecutor(32) as threads:
    for write in [threads.submit(client, url, way) for url in sys.argv[1:] for client in (by_package, by_hrana) for way in WAYS]:
        print(write.result())
