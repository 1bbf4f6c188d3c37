"""Settings for Django's own suite. CLUSTER_1 and CLUSTER_2 have the endpoints; without them it runs on SQLite files."""

import os


def database(variable: str) -> dict[str, object]:
    if variable not in os.environ:
        return {"ENGINE": "django.db.backends.sqlite3", "TEST": {"NAME": f"{variable}.sqlite"}}
    return {"ENGINE": "quorate.django", "OPTIONS": {"transactions": os.environ.get("TRANSACTIONS") or None}, "TEST": {"NAME": os.environ[variable]}}


DATABASES = {"default": database("CLUSTER_1"), "other": database("CLUSTER_2")}
DEFAULT_AUTO_FIELD = "django.db.models.AutoField"
PASSWORD_HASHERS = ["django.contrib.auth.hashers.MD5PasswordHasher"]
SECRET_KEY = "only for tests"
USE_TZ = False
