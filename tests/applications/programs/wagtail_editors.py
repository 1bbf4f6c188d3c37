"""For Django's shell: makes $EDITORS editors, and prints the session and the parent page of each."""

import json
import os

from django.contrib.auth.models import User
from django.test import Client
from home.models import HomePage

editors = []
for number in range(int(os.environ["EDITORS"])):
    browser = Client()
    browser.force_login(User.objects.create_superuser(f"editor{number}"))
    parent = HomePage.objects.get(depth=2).add_child(instance=HomePage(title=f"Section {number}"))
    parent.slug = f"of-{parent.id}"
    parent.save()
    editors.append({"parent": parent.id, "session": browser.cookies["sessionid"].value})
print(json.dumps(editors))
