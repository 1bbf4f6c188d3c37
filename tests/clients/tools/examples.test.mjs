// The examples for Knex and Prisma in docs/use/javascript.md, and its other claims, with HTTPS and a token.
import assert from "node:assert/strict";
import test, { after } from "node:test";
import { startCluster } from "../kit/cluster.mjs";
import { holdPort, succeed } from "../kit/processes.mjs";
import { startForwarder } from "../kit/proxies.mjs";
import { dropTables } from "../kit/rebuilds.mjs";
import { importExample } from "./examples.mjs";
import { drizzleKit } from "./migrations.mjs";

const cluster = await startCluster(1);
after(cluster.stop);
const env = { NODE_EXTRA_CA_CERTS: cluster.ca };
const withDeadNode = [`https://127.0.0.1:${await holdPort()}`, ...cluster.urls];

test("libsql:// is HTTPS for @libsql/client, Kysely, Knex and drizzle-kit", async () => {
  const url = `${cluster.urls[0].replace("https:", "libsql:")}?authToken=${cluster.token}`;
  assert.match(await succeed("node", ["tools/programs/select.mjs", url], { env }), /client,Kysely,Knex/);
  const { output } = await drizzleKit(["push", "--force"], { url, env });
  assert.deepEqual(await cluster.sql("SELECT name FROM sqlite_schema WHERE name = 'teams'"), [["teams"]], output);
});

test("Knex keeps its connection after an error of SQL, and goes on after a restart of the forwarder", async (t) => {
  await cluster.sql("CREATE TABLE players (name UNIQUE)");
  const words = [...withDeadNode, "--ca-cert", cluster.ca, "--listen", `127.0.0.1:${await holdPort()}`];
  let forwarder = await startForwarder(words);
  const { db } = await importExample("Knex", [forwarder.url], cluster.token);
  t.after(() => db.destroy().then(() => forwarder.stop()));
  await db("players").insert({ name: "Ada" });
  await assert.rejects(db("players").insert({ name: "Ada" }), { code: "SQLITE_CONSTRAINT" });
  assert.equal((await db.raw("SELECT last_insert_rowid() AS id"))[0].id, 1);

  assert.equal(await forwarder.stop(), 0);
  await assert.rejects(db("players").insert({ name: "Bob" }));
  forwarder = await startForwarder(words);
  assert.deepEqual(await db("players").pluck("name"), ["Ada"]);
});

test("MikroORM, whose client uses cursors, works through the forwarder", async (t) => {
  const forwarder = await startForwarder([...withDeadNode, "--ca-cert", cluster.ca]);
  t.after(() => forwarder.stop());
  await dropTables(cluster.sql);
  await succeed("node", ["tools/programs/mikro_orm.mjs", forwarder.url, "create"], { env: { TOKEN: cluster.token } });
  assert.deepEqual(await cluster.sql("SELECT count(*) FROM teams_notes"), [[0]]);
});

test("Prisma passes a dead node, and names violated constraints, also in transactions", async () => {
  await cluster.sql("CREATE TABLE Owner (id INTEGER PRIMARY KEY, name TEXT NOT NULL UNIQUE)", "CREATE TABLE Pet (id INTEGER PRIMARY KEY, ownerId INTEGER REFERENCES Owner)");
  // Prisma would download its engine for migrations, which `generate` does not use.
  const offline = { PRISMA_SCHEMA_ENGINE_BINARY: "/bin/false", PRISMA_ENGINES_MIRROR: withDeadNode[0] };
  await succeed("../node_modules/.bin/prisma7", ["generate", "--schema", "tools/programs/schema.prisma"], { env: offline });
  const output = await succeed("node", ["tools/programs/prisma.mjs", cluster.token, ...withDeadNode], { env });
  assert.deepEqual(output.match(/^P\d+ .*/gm), ["P2002 name", "P2003 -", "P2011 name"].flatMap((line) => [line, line]), output);
});
