"""A cluster of the first release becomes one of today's, node by node, while clients write."""
from pathlib import Path

from kit import Load, Rows, scene

NEWEST_RULES = 6
LIMITED = "--sql-instructions=4000000"  # some of the statements never end, and a leader of the first release applies them
STATEMENTS = (Path(__file__).resolve().parents[1] / "upgrade/statements.sql").read_text().splitlines()
COMMANDS = [  # and a word of their output
    ("""quorate sql 'CREATE TABLE word (id INTEGER PRIMARY KEY, w TEXT)' "INSERT INTO word VALUES (1, 'one')" """, ""),
    ("quorate sql --json 'SELECT w FROM word'", "one"),
    ("""echo "INSERT INTO word VALUES (2, 'two');" | quorate sql""", ""),
    ("quorate kv put animals cat miaow && quorate kv get animals cat && quorate kv list animals", "miaow"),
    ("quorate kv delete animals cat", ""),
    ("""echo '{"id":7,"w":"seven"}' | quorate import --jsonl - --table imported --key id""", ""),
    ("quorate sql 'SELECT * FROM imported'", "seven"),
    ("quorate status", "leader"),
    ("quorate status --json", "leader"),
    ("quorate verify", ""),
    ("quorate member list", "voter"),
    ("quorate member transfer", "leads"),
    ("quorate dump --sql --tables word word.sql && quorate sql 'DROP TABLE word' && quorate load word.sql", ""),
    ("rm -f all.db && quorate dump all.db && { quorate load all.db || quorate load --replace all.db; } && quorate sql 'SELECT w FROM word'", "two"),
    ("rm -rf backups && quorate backup create --to backups && quorate backup verify backups", ""),
    ("quorate backup list backups", ""),
    ("quorate bench --seconds 200ms --warmup 0 --clients 4 --keys 10", "ops/s"),
    ("quorate sql 'DROP TABLE word' 'DROP TABLE imported'", ""),
]


def start_old(nodes, *options, steady=False):
    """Returns the folder of the old programs."""
    old = nodes.release("0ca60b5")
    for node in nodes:
        node.program = old / "quorated"
    (nodes.start_steady if steady else nodes.start)(*options)
    return old


def restart(nodes, node, programs=None):
    """With today's program, or that of a folder. Returns when the node has what it missed."""
    if node.up:
        node.stop()
    node.program = (programs or nodes.programs) / "quorated"
    node.start()
    node.wait_ready()
    nodes.wait(lambda: node.ask("GET", "/readyz?sync&timeout=10s").status == 200)


def wait_rules(nodes, rules):
    for node in nodes:
        node.status(lambda status: status.get("rules", 0) == rules)  # the first release does not name them


def check_never_differed(nodes, after="the upgrade"):
    assert not any(node.said("digests_differ") or node.said("fenced") for node in nodes), f"the nodes differ after {after}"


def run_statements(nodes, node):
    """Each is a request of its own. Its answer does not matter, as long as the nodes agree."""
    for statement in STATEMENTS:
        answer = node.insist("POST", "/db/execute", [statement])
        assert answer.status < 500
        check_never_differed(nodes, statement)  # or the one before: entries carry the digests of earlier ones


def run_commands(nodes, programs):
    for line, word in COMMANDS:
        output = nodes.shell(line, programs=programs)
        assert word in output


@scene
def three_nodes_are_upgraded_in_turn_under_load_and_nothing_acknowledged_is_lost(nodes):
    start_old(nodes)
    load, rows = Load(nodes), Rows(nodes)

    def work():
        load.wait(40)
        rows.wait()

    work()
    first = nodes.leader()
    first.stop()
    work()
    restart(nodes, first)
    first.wait_said("encryption=none")
    work()

    second = leader if (leader := nodes.leader()) is not first else nodes.other(first)
    second.kill()
    work()
    restart(nodes, second)
    work()

    last = nodes.other(first, second)
    nodes.lead(first)
    work()
    wait_rules(nodes, 0)
    nodes.lead(last)
    work()
    restart(nodes, last)
    wait_rules(nodes, NEWEST_RULES)
    first.wait_said("encryption=tls")
    work()

    rows.stop()
    load.check()
    rows.check()
    check_never_differed(nodes)
    nodes[0].execute("CREATE TABLE doc (text TEXT CHECK (json_valid(text)))", "INSERT INTO doc VALUES ('[1]')")
    assert "42" in nodes.shell("quorate sql 'SELECT json_array_length(text) + 41 AS n FROM doc'")


@scene
def old_and_new_nodes_do_the_same_with_every_statement(nodes):
    start_old(nodes, LIMITED)
    new = nodes.leader()
    old = nodes.other(new)
    restart(nodes, new)

    for leader, follower in (old, new), (new, old):
        nodes.lead(leader)
        run_statements(nodes, leader)
        run_statements(nodes, follower)
        nodes.settle()
        check_never_differed(nodes)
    for node in nodes:
        if node is not new:
            restart(nodes, node)
    run_statements(nodes, nodes[0])

    wait_rules(nodes, NEWEST_RULES)
    nodes.settle()
    check_never_differed(nodes)


def miss_the_log(nodes, rows, node, programs):
    """The node is away until the others have dropped what it lacks. Then the rows pause: they fill so short a log faster than a snapshot is sent."""
    node.stop()
    last = max(other.status()["log"]["last"] for other in nodes.answering())
    rows.paused = False
    nodes.wait(lambda: nodes.log_begins() > last + 40)
    rows.paused = True
    restart(nodes, node, programs)
    node.wait_said(" installed ")


@scene
def a_node_that_was_away_gets_a_snapshot_from_nodes_of_the_other_release(nodes):
    old = start_old(nodes, LIMITED, "--compact-bytes=1M", "--log-keep-bytes=1M", "--segment-bytes=1M", "--request-max=512K")
    rows = Rows(nodes)

    miss_the_log(nodes, rows, nodes[0], nodes.programs)
    restart(nodes, nodes[1])
    miss_the_log(nodes, rows, nodes[2], old)

    rows.check()
    wait_rules(nodes, 0)
    check_never_differed(nodes)


@scene
def a_node_can_go_back_until_the_last_one_is_upgraded(nodes):
    old = start_old(nodes, LIMITED)
    first, second, third = nodes
    rows = Rows(nodes)
    restart(nodes, first)
    restart(nodes, second)
    run_statements(nodes, first)

    restart(nodes, first, old)
    rows.wait()

    restart(nodes, first)
    restart(nodes, third)
    wait_rules(nodes, NEWEST_RULES)
    first.stop()
    first.program = old / "quorated"
    assert first.run() != 0
    restart(nodes, first)
    rows.check()
    check_never_differed(nodes)


@scene
def commands_of_each_release_work_with_nodes_of_the_other(nodes):
    old = start_old(nodes, steady=True)  # with the first release, a command fails if the outcome of its write is unknown
    run_commands(nodes, nodes.programs)

    restart(nodes, nodes[0])
    run_commands(nodes, old)
    restart(nodes, nodes[1])
    restart(nodes, nodes[2])
    run_commands(nodes, old)

    nodes.settle()
    check_never_differed(nodes)
