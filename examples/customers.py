#!/usr/bin/env python3
"""Customers in several databases, with a map in the first one. docs/run/growing.md explains it.

    customers.py add-database NAME ENDPOINTS
    customers.py order CUSTOMER ITEM
    customers.py report

QUORATE_ENDPOINT names the first database. PASSWORD_name has the password of the account web in each other one.
"""
import functools
import os
import sys

import quorate

first = quorate.Client()


def connect(name: str, endpoints: str) -> quorate.Client:
    return quorate.Client(endpoints, user="web", password=os.environ[f"PASSWORD_{name}"])


def add_database(name: str, endpoints: str) -> None:
    with connect(name, endpoints) as database:  # the schema is there before a customer is
        database.execute("CREATE TABLE IF NOT EXISTS orders (id INTEGER PRIMARY KEY, customer TEXT NOT NULL, item TEXT NOT NULL)")
    first.transaction(
        "CREATE TABLE IF NOT EXISTS databases (name TEXT PRIMARY KEY, endpoints TEXT NOT NULL)",
        "CREATE TABLE IF NOT EXISTS customers (name TEXT PRIMARY KEY, home TEXT NOT NULL REFERENCES databases)",
        "CREATE INDEX IF NOT EXISTS customers_by_home ON customers (home)",
        ("INSERT INTO databases VALUES (?, ?) ON CONFLICT DO UPDATE SET endpoints = excluded.endpoints", name, endpoints),
    )


@functools.cache
def database_named(name: str) -> quorate.Client:
    return connect(name, first.query("SELECT endpoints FROM databases WHERE name = ?", name)[0]["endpoints"])


@functools.cache
def home_of(customer: str) -> quorate.Client:
    """If two processes see a new customer at once, the first INSERT decides for both."""
    find = "SELECT home FROM customers WHERE name = ?"
    if not (rows := first.query(find, customer)):
        first.execute("INSERT OR IGNORE INTO customers SELECT ?, name FROM databases d"
                      " ORDER BY (SELECT count(*) FROM customers WHERE home = d.name), name LIMIT 1", customer)
        rows = first.query(find, customer)
    return database_named(rows[0]["home"])


def order(customer: str, item: str) -> None:
    home_of(customer).execute("INSERT INTO orders (customer, item) VALUES (?, ?)", customer, item)


def report() -> None:
    for database in first.query("SELECT name FROM databases ORDER BY name"):
        for row in database_named(database["name"]).query("SELECT customer, count(*) AS orders FROM orders GROUP BY customer"):
            print(f"{database['name']}: {row['customer']} has {row['orders']}")


if __name__ == "__main__":
    if sys.argv[1:2] == ["add-database"] and len(sys.argv) == 4:
        add_database(*sys.argv[2:])
    elif sys.argv[1:2] == ["order"] and len(sys.argv) == 4:
        order(*sys.argv[2:])
    elif sys.argv[1:] == ["report"]:
        report()
    else:
        sys.exit(__doc__)
