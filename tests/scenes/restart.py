"""Nodes are stopped as an operator stops them, and started again."""
from kit import Load, scene


@scene
def each_node_is_restarted_in_turn_under_load(nodes):
    nodes.start()
    load = Load(nodes)
    for node in 2 * nodes.all:
        node.stop()
        load.wait(40)
        nodes.start()
        load.wait(40)
    load.check()


@scene
def everything_is_there_after_all_nodes_were_stopped_and_started(nodes):
    nodes.start()
    nodes[0].execute("CREATE TABLE t (a INTEGER, b TEXT)", "INSERT INTO t VALUES (1,'one'),(2,'two')")
    nodes[1].put("n/key", "value")
    nodes.settle()

    for node in nodes:
        node.stop()
    nodes.start()

    nodes.settle()
    for node in nodes:
        assert node.get("n/key", "none") == "value"
        answer = node.expect(200, "GET", "/db/query?level=none&q=SELECT+*+FROM+t")
        assert answer.text == '{"results":[{"columns":["a","b"],"types":["integer","text"],"values":[[1,"one"],[2,"two"]]}]}'
