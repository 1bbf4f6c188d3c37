import datetime
import decimal

from django.db import IntegrityError, connection, transaction
from django.test import TestCase, TransactionTestCase

from .models import Customer, Order


class Queries(TestCase):
    def test_values_and_functions_are_those_of_sqlite(self):
        placed = datetime.datetime(2024, 2, 29, 23, 30, tzinfo=datetime.timezone.utc)
        Order.objects.create(customer=Customer.objects.create(name="Ada"), placed=placed, price=decimal.Decimal("9.90"), paid=True)
        found = Order.objects.filter(placed__month=2, customer__name__iregex="^a").values_list("placed", "price", "paid")
        with self.assertNumQueries(1) as logged:
            self.assertEqual(list(found), [(placed, decimal.Decimal("9.90"), True)])
        self.assertIn("'^a'", logged[0]["sql"])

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
