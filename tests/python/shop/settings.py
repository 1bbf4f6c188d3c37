import os

DATABASES = {"default": {"ENGINE": "quorate.django", "NAME": os.environ["QUORATE_ENDPOINT"], "TEST": {"NAME": os.environ.get("TEST_NAME")}}}
DEFAULT_AUTO_FIELD = "django.db.models.AutoField"
INSTALLED_APPS = ["shop"]
SECRET_KEY = "only for tests"
USE_TZ = True
