"""Many rows in one transaction, with the default options."""

import json
import os
import time

from kit import Application, scene

ROWS = int(os.environ.get("ROWS", "30000"))  # of the fixture; a million take most of an hour


@scene
def pandas_stores_a_frame(nodes):
    nodes.start()
    app = Application(nodes, "web")
    print(app.run(f"python $PROGRAMS/frames.py '{app.url('sqlite+quorate')}'"), end="")
    nodes.settle()


@scene
def django_loads_a_fixture(nodes):
    nodes.start()
    app = Application(nodes, "web")
    database = {"ENGINE": "quorate.django", "NAME": app.environment["NODES"]}
    (nodes.directory / "settings.py").write_text(f"DATABASES = {dict(default=database)!r}\nINSTALLED_APPS = ['django.contrib.sites']\n")
    with open(nodes.directory / "sites.jsonl", "w") as fixture:
        for key in range(1, ROWS + 1):
            print(json.dumps({"model": "sites.site", "pk": key, "fields": {"domain": f"site{key}.example", "name": f"Site {key}"}}), file=fixture)
    app.run("DJANGO_SETTINGS_MODULE=settings python -m django migrate")
    began = time.monotonic()
    app.run("DJANGO_SETTINGS_MODULE=settings python -m django loaddata sites.jsonl")
    print(f"loaddata: {ROWS / (time.monotonic() - began):.0f} objects a second")
    nodes.settle()
    assert nodes.leader().query("SELECT count(*) FROM django_site WHERE name = 'Site ' || id") == [[ROWS]]
