import datetime
import decimal

from django.db import IntegrityError, OperationalError, connection, connections, transaction
from django.test import TestCase, TransactionTestCase

import quorate

from .models import Customer, Order


class Queries(TestCase):
    def test_values_and_functions_are_those_of_sqlite(self):
        placed = datetime.datetime(2024, 2, 29, 23, 30, tzinfo=datetime.timezone.utc)
        Order.objects.create(customer=Customer.objects.create(name="Ada"), placed=placed, price=decimal.Decimal("9.90"), paid=True)
        found = Order.objects.filter(placed__month=2, customer__name__iregex="^a").values_list("placed", "price", "paid")
        with self.assertNumQueries(1) as logged:
            self.assertEqual(list(found), [(placed, decimal.Decimal("9.90"), True)])
        self.assertIn("'^a'", logged[0]["sql"])

    def test_a_filter_has_more_values_than_a_statement_has_parameters(self):
        ada, bob = (Customer.objects.create(name=name) for name in ("it's 100%s", "Bob"))
        found = Customer.objects.filter(id__gt=0, id__in=range(-20_000, 20_000), name__in=["a\0", ada.name, bob.name]).exclude(name="Bob")
        self.assertEqual(list(found), [ada])

    def test_placeholders_are_those_of_django(self):
        with connection.cursor() as cursor:
            self.assertEqual(cursor.execute("SELECT %s, '%%s', 7 %% 4", [1]).fetchone(), (1, "%s", 3))
            self.assertEqual(cursor.execute("SELECT %(a)s, '%%'", {"a": 1}).fetchone(), (1, "%"))
            self.assertEqual(cursor.execute("SELECT '%s'").fetchone(), ("%s",))


class Transactions(TransactionTestCase):
    def test_an_inner_block_is_undone_alone(self):
        with transaction.atomic():
            Customer.objects.create(name="Ada")
            with self.assertRaises(IntegrityError), transaction.atomic():
                Customer.objects.create(name="Bob")
                Customer.objects.create(name="Ada")
        self.assertEqual([customer.name for customer in Customer.objects.all()], ["Ada"])

    def test_foreign_keys_are_checked_at_the_commit(self):
        with self.assertRaises(IntegrityError), transaction.atomic():
            Order.objects.create(customer_id=99)
            self.assertEqual(Order.objects.count(), 1)
        self.assertEqual(Order.objects.count(), 0)

    def test_an_order_and_its_message_commit_together(self):
        def place(name):
            with transaction.atomic(), connection.cursor() as cursor:
                cursor.execute("CALL queue.put('mail', %s)", [name])
                Order.objects.create(customer=Customer.objects.create(name="Ada"))

        place("first")
        self.assertRaises(IntegrityError, place, "second")
        with connection.cursor() as cursor:
            self.assertEqual((Order.objects.count(), cursor.execute("SELECT count(*) FROM queue_messages").fetchall()), (1, [(1,)]))

    def test_with_the_setting_a_block_has_a_conflict_if_another_write_changes_what_it_has_read(self):
        connections["concurrent"] = other = connection.copy("concurrent")
        other.settings_dict["OPTIONS"] = {"transactions": "concurrent"}
        self.addCleanup(other.close)
        with self.assertRaises(OperationalError) as raised, transaction.atomic("concurrent"):
            customers = Customer.objects.using("concurrent")
            customers.create(name=f"number {customers.count() + 1}")
            Customer.objects.create(name="Ada")
        self.assertEqual((quorate.is_conflict(raised.exception), [customer.name for customer in Customer.objects.all()]), (True, ["Ada"]))
