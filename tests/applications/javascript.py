"""better-auth with Drizzle and drizzle-kit, and the extension sqlite-vec."""

import json

from kit import Application, scene


def kit(app, command, dialect="sqlite"):
    """Returns the line for a command of drizzle-kit."""
    config = {"dialect": dialect, "schema": "./schema.mjs", "out": "./drizzle", "dbCredentials": {"url": f"http://{app.nodes.leader().http}"}}
    (app.nodes.directory / "drizzle.config.json").write_text(json.dumps(config))
    return f"drizzle-kit {command} --config drizzle.config.json"


def install(nodes):
    nodes.start()
    app = Application(nodes, "javascript")
    app.run(f"ln -s {app.place}/node_modules . && cp $PROGRAMS/*.mjs . && {kit(app, 'generate')} && {kit(app, 'migrate')} && node sign_up.mjs ada")
    return app


def signed_up(nodes):
    return nodes.leader().query("SELECT coalesce(name, 'nobody') FROM account LEFT JOIN user ON user.id = userId ORDER BY 1")


@scene
def better_auth_signs_users_up_also_without_the_first_node(nodes):
    app = install(nodes)
    nodes[0].kill()
    app.run("node sign_up.mjs bob")
    assert signed_up(nodes) == [["ada"], ["bob"]]


@scene
def drizzle_kit_changes_a_column_with_migrate_and_its_other_ways_lose_nothing(nodes):
    app = install(nodes)
    app.environment["STRICT"] = "1"
    assert 'dialect: "sqlite"' in app.run(kit(app, "push --force", "turso") + " || true")
    assert signed_up(nodes) == [["ada"]]
    app.run(f"{kit(app, 'generate')} && {kit(app, 'migrate')} && node sign_up.mjs bob")
    assert signed_up(nodes) == [["ada"], ["bob"]]
    assert nodes.leader().query("SELECT \"notnull\" FROM pragma_table_info('user') WHERE name = 'image'") == [[1]]


@scene
def reads_find_the_nearest_vector_with_sqlite_vec(nodes):
    (library,) = Application(nodes, "javascript").place.glob("node_modules/sqlite-vec-linux-*/vec0.so")
    nodes.start(f"--extensions={library}")
    nodes.leader().execute("CREATE TABLE doc (name, embedding BLOB)", "INSERT INTO doc VALUES ('east', x'0000803f00000000'), ('north', x'000000000000803f')")
    for node in nodes:
        assert node.query("SELECT name FROM doc ORDER BY vec_distance_cosine(embedding, '[0.1, 0.9]') LIMIT 1") == [["north"]]
    for write in "INSERT INTO doc VALUES ('west', vec_f32('[-1, 0]'))", "CREATE VIRTUAL TABLE v USING vec0(e float[2])":
        assert "vec" in nodes.leader().post("/db/execute", [write]).json["results"][0]["error"]
