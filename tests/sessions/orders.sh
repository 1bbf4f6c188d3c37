# shellcheck shell=bash
# Functions for the sessions of examples/orders.py. Nodes get its accounts, and commands are those of the administrator.
umask 077
export PYTHONPATH=$SOURCE/clients/python PYTHONDONTWRITEBYTECODE=1 QUORATE_AUTH=accounts.json QUORATE_USER=admin QUORATE_PASSWORD=p
echo '[{"username": "admin", "password": "p", "perms": ["all"]}, {"username": "*", "perms": ["ready", "status"]},
    {"username": "shop", "password": "p", "perms": ["call:orders.place"]},
    {"username": "worker", "password": "p", "perms": ["call:orders.next", "call:orders.finish"]}]' >accounts.json
workers=()

# as ACCOUNT COMMAND: runs the example.
as() { QUORATE_USER=$1 "$SOURCE/examples/orders.py" "$2"; }

# set_up_orders: a new cluster knows procedures after a moment.
set_up_orders() { eventually 'as admin setup'; }

# start_worker STEP [N]: starts it as worker N, or as one more. ./workers.log has its errors.
start_worker() {
    QUORATE_USER=worker "$SOURCE/examples/orders.py" "$1" >>workers.log 2>&1 &
    workers[${2:-${#workers[@]}}]=$!
}
