"""SQLAlchemy on the cluster of QUORATE_ENDPOINT."""

import datetime
import unittest

import sqlalchemy as sa
from sqlalchemy import orm
from sqlalchemy.dialects import sqlite

import quorate.sqlalchemy

Base = orm.declarative_base()


class Order(Base):
    __tablename__ = "orders"
    id = sa.Column(sa.Integer, primary_key=True)
    name = sa.Column(sa.String(20), unique=True)
    placed = sa.Column(sa.DateTime)
    details = sa.Column(sa.JSON)


class Dialect(unittest.TestCase):
    def setUp(self):
        self.engine = sa.create_engine("quorate://", future=True)
        self.addCleanup(self.engine.dispose)
        Base.metadata.drop_all(self.engine)
        Base.metadata.create_all(self.engine)

    def names(self):
        with self.engine.connect() as connection:
            return connection.execute(sa.select(Order.name).order_by(Order.id)).scalars().all()

    def test_a_session_commits_what_a_failed_savepoint_leaves(self):
        placed = datetime.datetime(2024, 2, 29, 1, 2, 3, 4)
        with orm.Session(self.engine) as session:
            session.add_all([Order(name="tea", placed=placed, details={"cups": 2}), Order(name="milk")])
            with self.assertRaises(sa.exc.IntegrityError), session.begin_nested():
                session.add(Order(name="tea"))
            self.assertEqual(self.names(), [])
            session.commit()
            found = session.query(Order).filter(Order.name.regexp_match("^t.a$"), Order.details["cups"].as_integer() == 2).one()
            self.assertEqual((found.id, found.placed, self.names()), (1, placed, ["tea", "milk"]))

    def test_autocommit_ends_when_the_connection_returns_to_the_pool(self):
        with self.engine.connect().execution_options(isolation_level="AUTOCOMMIT") as connection:
            connection.execute(sqlite.insert(Order).on_conflict_do_nothing(), [{"name": "tea"}, {"name": "tea"}])
        with self.engine.connect() as connection:
            connection.execute(sa.delete(Order))
        self.assertEqual(self.names(), ["tea"])

    def test_with_the_setting_two_sessions_write_side_by_side_and_the_later_one_has_the_conflict(self):
        engine = sa.create_engine("quorate://?transactions=concurrent", future=True)
        self.addCleanup(engine.dispose)
        with orm.Session(engine) as first, orm.Session(engine) as second, orm.Session(engine) as third:
            for session, name in (first, "tea"), (second, "milk"), (third, "tea"):
                session.add(Order(name=name))
                session.flush()
            second.commit()
            first.commit()
            with self.assertRaises(sa.exc.OperationalError) as raised:
                third.commit()
        self.assertEqual((self.names(), quorate.is_conflict(raised.exception)), (["tea", "milk"], True))

    def test_a_failed_commit_does_not_fail_the_next_user_of_its_connection(self):
        engine = sa.create_engine("quorate://?transactions=concurrent", future=True)
        self.addCleanup(engine.dispose)
        with engine.connect() as connection:
            connection.execute(sa.insert(Order), {"name": "tea"})
            with self.engine.begin() as other:
                other.execute(sa.insert(Order), {"name": "tea"})
            self.assertRaises(sa.exc.OperationalError, connection.commit)
            self.assertRaises((sa.exc.InvalidRequestError, AssertionError), connection.commit)  # the second in SQLAlchemy 1.4
        with engine.begin() as connection:
            connection.execute(sa.select(Order))

    def test_tables_are_reflected(self):
        table = sa.Table("orders", sa.MetaData(), autoload_with=self.engine)
        self.assertEqual([(column.name, str(column.type)) for column in table.columns][:2], [("id", "INTEGER"), ("name", "VARCHAR(20)")])

    def test_a_url_names_nodes_and_options(self):
        def arguments(url):
            return quorate.sqlalchemy.QuorateDialect().create_connect_args(sa.engine.make_url(url))
        self.assertEqual(arguments("quorate+https://app:a%40b@db1,db2:5001?host=db3:6001&timeout=2&foreign_keys=true"),
                         ([["https://db1:5001", "https://db2:5001", "https://db3:6001"]],
                          {"user": "app", "password": "a@b", "timeout": 2.0, "foreign_keys": True, "check_same_thread": False}))
        self.assertIs(arguments("quorate://db1,db2?prefer_first=true")[1]["prefer_first"], True)
        self.assertEqual(arguments("quorate://[::1]")[0], [["http://[::1]:4001"]])
        self.assertEqual([arguments(f"sqlite+{driver}://db1")[0] for driver in ("quorate", "quorate_https")], [[["http://db1:4001"]], [["https://db1:4001"]]])
        for wrong in "quorate://db1?timeuot=1", "quorate:///app.db":
            self.assertRaises(sa.exc.ArgumentError, arguments, wrong)


if __name__ == "__main__":
    unittest.main()
