#!/usr/bin/env python3
"""An order service. Each order gets the next invoice number, and is shipped once and mailed once, whichever node or worker dies.

orders.py setup          makes the tables and procedures
orders.py shop <ITEMS    places an order for each line, and prints its invoice number. Needs call:orders.place
orders.py ship, or mail  a worker. Needs call:orders.next and call:orders.finish
"""
import sys

import quorate

TABLES = ("CREATE TABLE IF NOT EXISTS orders(id INTEGER PRIMARY KEY, item TEXT NOT NULL)",
          "CREATE TABLE IF NOT EXISTS invoices(number INTEGER PRIMARY KEY, order_id INTEGER NOT NULL REFERENCES orders)",
          "CREATE TABLE IF NOT EXISTS results(step TEXT NOT NULL, order_id INTEGER NOT NULL REFERENCES orders, result TEXT NOT NULL)")
PROCEDURES = {
    "orders.place": """
        SELECT assert(:item <> '', 'invalid', 'an order needs an item');
        INSERT INTO orders(item) VALUES (:item);
        CALL queue.put('ship', last_insert_rowid(), attempts => 1000);
        CALL queue.put('mail', last_insert_rowid(), attempts => 1000);
        INSERT INTO invoices SELECT ifnull(max(number), 0) + 1, last_insert_rowid() FROM invoices RETURNING number""",
    "orders.next": """
        CALL queue.take(:step, visible => '5s') INTO :message, :key, :order_id, :lease;
        SELECT :message AS message, :lease AS lease, id AS order_id, item FROM orders WHERE id = :order_id""",
    "orders.next.ready": "CALL queue.take.ready(:step)",
    "orders.finish": """
        CALL queue.ack(:message, :lease) INTO :acked;  -- NULL: another worker has finished it
        INSERT INTO results SELECT :step, :order_id, :result WHERE :acked IS NOT NULL""",
}


def work(db: quorate.Client, step: str) -> None:
    while True:
        for job in db.call("orders.next", step=step, wait="1h"):
            result = f"{step} {job.pop('item')}"  # the real work goes here
            try:
                db.call("orders.finish", step=step, result=result, **job)
            except quorate.ClientError as error:
                if error.reason != "conflict":  # too slow: another worker has the message now
                    raise


if sys.argv[1:] not in (["setup"], ["shop"], ["ship"], ["mail"]):
    sys.exit(__doc__)
client = quorate.Client(timeout=120)
if sys.argv[1] == "setup":
    client.transaction(*TABLES)
    for name, body in PROCEDURES.items():
        client.request("PUT", f"/v1/procedures/{name}", body)
elif sys.argv[1] == "shop":
    for line in sys.stdin:
        print(client.call("orders.place", item=line.strip())[0]["number"], line.strip(), flush=True)
else:
    work(client, sys.argv[1])
