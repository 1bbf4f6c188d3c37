"""transact() and transact_requests of quorate.django. Needs one node in QUORATE_ENDPOINT."""

import asyncio
import logging
import os
import tempfile
import unittest

import django
from django.conf import settings
from django.contrib import auth, messages
from django.core.exceptions import ImproperlyConfigured
from django.core.files.storage import FileSystemStorage
from django.core.files.uploadedfile import SimpleUploadedFile
from django.core.management import call_command
from django.db import IntegrityError, OperationalError, connection, transaction
from django.http import Http404, HttpResponse, JsonResponse
from django.test import AsyncClient, Client, override_settings
from django.urls import clear_url_caches, path
from django.utils.deprecation import MiddlewareMixin

import quorate
from proxy import Proxy
from quorate.django import transact

proxy = Proxy(os.environ["QUORATE_ENDPOINT"])
other = quorate.Client()
urlpatterns = []
MIDDLEWARE = ["django.contrib.sessions.middleware.SessionMiddleware", "django.middleware.csrf.CsrfViewMiddleware",
              "django.contrib.auth.middleware.AuthenticationMiddleware", "django.contrib.messages.middleware.MessageMiddleware",
              f"{__name__}.Teapot", "quorate.django.transact_requests"]
settings.configure(DATABASES={"default": {"ENGINE": "quorate.django", "NAME": proxy.url}}, MIDDLEWARE=MIDDLEWARE, ROOT_URLCONF=__name__, ALLOWED_HOSTS=["*"],
                   INSTALLED_APPS=[f"django.contrib.{name}" for name in ("auth", "contenttypes", "sessions")], SECRET_KEY="only for tests", USE_TZ=True,
                   FILE_UPLOAD_MAX_MEMORY_SIZE=1000)
django.setup()
logging.disable()


class Teapot(MiddlewareMixin):
    def process_exception(self, request, exception):
        return HttpResponse(status=418) if isinstance(exception, LookupError) else None


def setUpModule():
    call_command("migrate", verbosity=0)
    other.execute("CREATE TABLE t (x UNIQUE)")


class Retries(unittest.TestCase):
    def setUp(self):
        other.execute("DELETE FROM t")
        self.conflicts, self.counts = 1, []

    def work(self):
        """Stores the number of rows. In its first calls another client then adds a row, which an exclusive transaction would block."""
        with connection.cursor() as cursor:
            count, = cursor.execute("SELECT count(*) FROM t").fetchone()
            self.counts.append(count)
            cursor.execute("INSERT INTO t VALUES (%s)", [count])
        if len(self.counts) <= self.conflicts:
            other.execute("INSERT INTO t VALUES (NULL)")
        return count

    def stored(self):
        return [row["x"] for row in other.query("SELECT x FROM t WHERE x NOT NULL ORDER BY x")]


class Functions(Retries):
    def test_a_conflict_is_retried_and_only_the_hooks_of_the_last_attempt_run(self):
        hooks = []

        def work():
            count = self.work()
            transaction.on_commit(lambda: hooks.append(count))
            return count
        self.conflicts = 2
        self.assertEqual((transact(work), self.counts, hooks, self.stored()), (2, [0, 1, 2], [2], [2]))

    def test_the_conflict_of_the_last_attempt_is_raised(self):
        self.conflicts = 2
        with self.assertRaises(OperationalError) as raised:
            transact(self.work, attempts=2)
        self.assertEqual((quorate.is_conflict(raised.exception), self.counts, self.stored()), (True, [0, 1], []))

    def test_another_error_is_raised_at_once(self):
        self.conflicts = 0
        self.assertRaises(IntegrityError, transact, lambda: connection.cursor().execute("INSERT INTO t VALUES (%s)", [self.work()]))
        self.assertEqual((self.counts, self.stored()), ([0], []))

    def test_a_commit_with_an_unknown_outcome_is_not_retried(self):
        def work():
            self.work()
            transport = connection.connection._stream._transport
            proxy.lose = lambda: setattr(transport, "_deadline", 0)  # the timeout ends when the node has committed
        self.addCleanup(setattr, proxy, "lose", None)
        self.conflicts = 0
        with self.assertRaises(OperationalError) as raised:
            transact(work)
        self.assertEqual((type(raised.exception.__cause__), self.counts, self.stored()), (quorate.OutcomeUnknown, [0], [0]))

    def test_a_conflict_in_a_hook_does_not_repeat_the_committed_transaction(self):
        def work():
            connection.cursor().execute("INSERT INTO t VALUES (7)")
            transaction.on_commit(lambda: transact(self.work, attempts=1))
        self.assertRaises(OperationalError, transact, work)
        self.assertEqual((self.counts, self.stored()), ([1], [7]))

    def test_only_the_outermost_call_retries_and_an_inner_one_is_undone_alone(self):
        def outer():
            with self.assertRaises(ZeroDivisionError):
                transact(lambda: connection.cursor().execute("INSERT INTO t VALUES (7)") and 1 / 0)
            calls.append(transact(self.work))
        calls = []
        transact(outer)
        self.assertEqual((calls, self.stored()), ([0, 1], [1]))

    def test_a_conflict_before_the_commit_is_retried_from_inside_a_savepoint(self):
        @transaction.atomic
        def inner():
            self.work()
            connection.cursor().execute("CREATE INDEX t_x ON t (x)")  # a change of the schema validates the transaction
        transact(inner)
        self.assertEqual((self.counts, self.stored()), ([0, 1], [1]))

    def test_begin_costs_no_request_and_a_later_block_has_the_mode_of_the_connection(self):
        connection.ensure_connection()
        bodies, forward = [], proxy.forward
        proxy.forward = lambda request: bodies.append(request.body) or forward(request)
        self.addCleanup(delattr, proxy, "forward")
        transact(lambda: None)
        for block in transact, lambda work: transaction.atomic(work)():
            block(lambda: connection.cursor().execute("SELECT 1"))
        self.assertEqual([b"CONCURRENT" in body for body in bodies], [True, False, False, False])


class Requests(Retries):
    def serve(self, view):
        urlpatterns[:] = [path("", view)]
        clear_url_caches()

    def serve_values(self, read):
        """The view records what READ finds in each attempt."""
        found = []
        self.serve(lambda request: found.append(read(request)) or JsonResponse(self.work(), safe=False))
        return found

    def test_each_attempt_reads_the_whole_body(self):
        for read in lambda request: request.body, lambda request: request.read(), lambda request: b"".join(request):
            for body in b"short", b"long\n" * 1000:
                self.setUp()
                found = self.serve_values(read)
                self.assertEqual((Client().put("/", body).json(), found, self.stored()), (1, [body, body], [1]))

    def test_a_view_is_retried_under_asgi(self):
        found = self.serve_values(lambda request: request.read(4))
        self.assertEqual((asyncio.run(AsyncClient().put("/", b"body")).json(), found), (1, [b"body", b"body"]))

    def test_each_attempt_can_save_an_upload_whether_or_not_the_csrf_check_has_parsed_it(self):
        def save(request):
            with storage.open(storage.save("upload", request.FILES["file"])) as saved:
                return request.POST["name"], saved.read()
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        storage, token = FileSystemStorage(folder.name), "t" * 64
        for checks, content in (False, b"small"), (False, b"large" * 1000), (True, b"small"), (True, b"large" * 1000):
            self.setUp()
            found, client = self.serve_values(save), Client(enforce_csrf_checks=checks)
            client.cookies["csrftoken"] = token
            client.post("/", {"name": "Ada", "file": SimpleUploadedFile("a", content), "csrfmiddlewaretoken": token})
            self.assertEqual(found, [("Ada", content)] * 2)

    def test_a_retry_sees_the_user_the_session_and_the_messages_unchanged(self):
        def change(request):
            request.user.first_name += "x"
            request.session.setdefault("cart", []).append("tea")
            messages.info(request, "saved")
            return request.user.first_name, list(request.session["cart"])
        found, client = self.serve_values(change), Client()
        client.force_login(auth.get_user_model().objects.create(username="ada"))
        response = client.post("/")
        self.assertEqual((found, client.session["cart"]), ([("x", ["tea"])] * 2, ["tea"]))
        self.assertEqual(list(map(str, messages.get_messages(response.wsgi_request))), ["saved"])

    def test_a_login_that_is_retried_has_a_stored_session(self):
        user, client = auth.get_user_model().objects.create(username="bob"), Client()
        self.serve_values(lambda request: auth.login(request, user))
        self.assertEqual((client.post("/").json(), client.session[auth.SESSION_KEY]), (1, str(user.pk)))

    def test_an_exception_rolls_back_and_reaches_the_other_middleware(self):
        def view(request):
            self.work()
            raise failure
        self.conflicts = 0
        self.serve(view)
        for failure, status in (Http404(), 404), (KeyError(), 418):
            self.assertEqual((Client().get("/").status_code, self.stored()), (status, []))

    def test_a_view_can_opt_out_and_an_async_view_must(self):
        async def awaited(request):
            return HttpResponse()
        self.serve(transaction.non_atomic_requests(lambda request: JsonResponse(connection.in_atomic_block, safe=False)))
        self.assertIs(Client().get("/").json(), False)
        self.serve(awaited)
        self.assertRaisesRegex(RuntimeError, "non_atomic_requests", Client().get, "/")
        self.serve(transaction.non_atomic_requests(awaited))
        self.assertEqual(Client().get("/").status_code, 200)

    def test_a_view_that_rolls_back_only_with_atomic_requests_stores_nothing(self):
        def view(request):
            self.work()
            if connection.settings_dict["ATOMIC_REQUESTS"]:  # as REST framework does after an exception
                transaction.set_rollback(True)
            return JsonResponse(connection.savepoint_ids, safe=False, status=400)
        self.serve(view)
        self.assertEqual(Client().get("/").json(), [])
        self.assertEqual(self.stored(), [])

    def test_the_middleware_must_be_the_last(self):
        with override_settings(MIDDLEWARE=MIDDLEWARE[::-1]):
            self.assertRaisesRegex(ImproperlyConfigured, "last", Client().get, "/")


if __name__ == "__main__":
    unittest.main()
