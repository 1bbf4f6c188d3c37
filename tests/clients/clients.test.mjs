// @libsql/client, Drizzle and Kysely against three nodes: QUORATE_ENDPOINT has their URLs, CLUSTER their directory. The last test kills one.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { createSecureServer } from "node:http2";
import test from "node:test";
import { setDefaultCACertificates } from "node:tls";
import { createClient } from "@libsql/client";
import { openHttp } from "@libsql/hrana-client";
import { LibsqlDialect } from "@libsql/kysely-libsql";
import { eq, sql } from "drizzle-orm";
import { drizzle } from "drizzle-orm/libsql";
import { migrate } from "drizzle-orm/libsql/migrator";
import { integer, sqliteTable, text } from "drizzle-orm/sqlite-core";
import { Kysely, sql as kyselySql } from "kysely";
import { Migrator } from "kysely/migration";
import { clusterFetch, transact } from "quorate-fetch";

const urls = process.env.QUORATE_ENDPOINT.split(",");
const clients = urls.map((url) => createClient({ url, intMode: "bigint" }));
const [client, other] = clients;
const column = async (from, query) => (await from.execute(query)).rows.map((row) => row[0]);

async function newTable(name) {
  await client.execute(`CREATE TABLE ${name} (x UNIQUE)`);
  return (x) => ({ sql: `INSERT INTO ${name} VALUES (?)`, args: [x] });
}

test("execute returns exact values, counts and codes", async () => {
  const insert = await newTable("single");
  const values = [null, -(2n ** 63n), 0.1, "a\0é😀", new Uint8Array([0, 255]).buffer];
  for (const [i, value] of values.entries()) {
    const done = await clients[i % 3].execute(insert(value));
    assert.deepEqual([done.rowsAffected, done.lastInsertRowid], [1, BigInt(i + 1)]);
  }
  assert.deepEqual(await column(other, "SELECT x FROM single ORDER BY rowid"), values);
  assert.deepEqual(await column(other, { sql: "SELECT 1e999 * :sign", args: { sign: -1 } }), [-Infinity]);
  await assert.rejects(client.execute(insert(0.1)), { code: "SQLITE_CONSTRAINT" });
});

test("a transaction commits nothing after a statement has rolled it back", async () => {
  await client.execute("CREATE TABLE undone (x UNIQUE ON CONFLICT ROLLBACK)");
  const transaction = await client.transaction("write");
  await transaction.execute("INSERT INTO undone VALUES (1)");
  await assert.rejects(transaction.execute("INSERT INTO undone VALUES (1)"), { code: "SQLITE_CONSTRAINT" });
  await assert.rejects(transaction.execute("INSERT INTO undone VALUES (2)"), { code: "SQLITE_ABORT" });
  await assert.rejects(transaction.commit(), { code: "SQLITE_ABORT" });
  assert.deepEqual(await column(other, "SELECT x FROM undone"), []);
});

test("a full disk in a retry leaves the outcome unknown", async () => {
  const full = () => Response.json({ results: [{ type: "error", error: { code: "SQLITE_FULL" } }] });
  const answers = [full(), new Response(null, { status: 502 })];
  const ask = clusterFetch(urls, { timeout: 500, fetch: () => Promise.resolve(answers.shift() ?? full()) });
  assert.equal((await ask(urls[0])).status, 200);
  await assert.rejects(ask(urls[0]), { code: "OUTCOME_UNKNOWN" });
});

test("a batch is done whole or not at all", async () => {
  const insert = await newTable("batched");
  await assert.rejects(client.batch([insert(1n), insert(2n), insert(1n)], "write"), { code: "SQLITE_CONSTRAINT", statementIndex: 2 });
  const done = await other.batch([insert(3n), insert(4n), "SELECT count(*) FROM batched"]);
  assert.equal(done[2].rows[0][0], 2n);
  await assert.rejects(client.batch([insert(5n)], "read"), { code: "SQLITE_READONLY" });
  await client.executeMultiple("INSERT INTO batched VALUES (6); DELETE FROM batched WHERE x = 3;");
  assert.deepEqual(await column(client, "SELECT x FROM batched ORDER BY x"), [4n, 6n]);
});

test("a transaction sees its writes, and others only after the commit", async () => {
  const insert = await newTable("open");
  for (const [i, end] of ["rollback", "close", "commit"].entries()) {
    const tx = await clients[i].transaction("write");
    await tx.execute(insert(end));
    await assert.rejects(tx.execute(insert(end)), { code: "SQLITE_CONSTRAINT" });
    assert.deepEqual(await column(tx, "SELECT x FROM open"), [end]);
    assert.deepEqual(await column(other, "SELECT x FROM open"), []);
    await tx[end]();
  }
  assert.deepEqual(await column(other, "SELECT x FROM open"), ["commit"]);
});

test("a transaction may have more statements than the client stores", async () => {
  const tx = await client.transaction("read");
  const longest = (i) => `SELECT ${i} /* ${"€".repeat(4980)} */`;
  await tx.batch(Array.from({ length: 30 }, (_, i) => longest(i)));
  for (const i of [30n, 29n, 0n]) {
    assert.deepEqual(await column(tx, longest(i)), [i]);
  }
  await tx.commit();
});

test("transactions at several nodes lose no update", async () => {
  await client.batch(["CREATE TABLE counter (n)", "INSERT INTO counter VALUES (0)"]);
  await Promise.all([...clients, ...clients].map(async (one) => {
    const tx = await one.transaction("deferred");
    const [n] = await column(tx, "SELECT n FROM counter");
    await tx.execute({ sql: "UPDATE counter SET n = ?", args: [n + 1n] });
    await tx.commit();
  }));
  assert.deepEqual(await column(client, "SELECT n FROM counter"), [6n]);
});

test("migrate rebuilds a table without deleting the rows that refer to it", async () => {
  await client.executeMultiple(`CREATE TABLE parent (id INTEGER PRIMARY KEY); CREATE TABLE child (id REFERENCES parent ON DELETE CASCADE);
    INSERT INTO parent VALUES (1); INSERT INTO child VALUES (1);`);
  await client.migrate(["CREATE TABLE next (id INTEGER PRIMARY KEY, name)", "INSERT INTO next (id) SELECT id FROM parent", "DROP TABLE parent",
    "ALTER TABLE next RENAME TO parent"]);
  assert.deepEqual(await column(other, "SELECT id FROM child JOIN parent USING (id) WHERE name IS NULL"), [1n]);
});

test("a client that asks for Protobuf falls back to JSON", async () => {
  const stream = openHttp(urls[0], undefined, undefined, undefined, 3).openStream();
  assert.deepEqual((await stream.describe("SELECT :a, ?")).paramNames, [":a", undefined]);
});

test("Drizzle migrates once, and runs batches and nested transactions", async () => {
  mkdirSync("drizzle/meta", { recursive: true });
  writeFileSync("drizzle/meta/_journal.json", JSON.stringify({ entries: [{ idx: 0, when: 1700000000000, tag: "first", breakpoints: true }] }));
  writeFileSync("drizzle/first.sql", "CREATE TABLE `pet` (`id` integer PRIMARY KEY AUTOINCREMENT NOT NULL, `name` text);\n" +
    "--> statement-breakpoint\nCREATE UNIQUE INDEX `pet_name` ON `pet` (`name`);");
  const pet = sqliteTable("pet", { id: integer().primaryKey(), name: text() });
  const db = drizzle(urls[1]);
  await migrate(db, { migrationsFolder: "drizzle" });
  await migrate(db, { migrationsFolder: "drizzle" });

  const [added, all] = await db.batch([db.insert(pet).values({ name: "Rex" }).returning(), db.select().from(pet)]);
  assert.deepEqual([added, all], [[{ id: 1, name: "Rex" }], [{ id: 1, name: "Rex" }]]);
  await db.transaction(async (tx) => {
    await tx.update(pet).set({ name: "Max" }).where(eq(pet.id, 1));
    await assert.rejects(tx.transaction(async (inner) => {
      await inner.insert(pet).values({ name: "Tom" });
      await inner.insert(pet).values({ name: "Max" });
    }), (error) => error.cause.code === "SQLITE_CONSTRAINT");
  });
  await assert.rejects(db.transaction(async (tx) => {
    await tx.delete(pet);
    tx.rollback();
  }));
  assert.deepEqual(await db.all(sql`SELECT name FROM pet`), [{ name: "Max" }]);
});

test("Kysely migrates, finds its tables, and runs transactions", async () => {
  const db = new Kysely({ dialect: new LibsqlDialect({ url: urls[2] }) });
  const first = { up: (on) => on.schema.createTable("toy").addColumn("id", "integer", (c) => c.primaryKey()).addColumn("name", "text").execute() };
  const { error } = await new Migrator({ db, provider: { getMigrations: async () => ({ first }) } }).migrateToLatest();
  assert.ifError(error);
  const toy = (await db.introspection.getTables()).find((table) => table.name === "toy");
  assert.deepEqual(toy.columns.map((c) => c.name), ["id", "name"]);

  const { insertId } = await db.transaction().execute((tx) => tx.insertInto("toy").values({ name: "ball" }).executeTakeFirst());
  await assert.rejects(db.transaction().execute(async (tx) => {
    await tx.deleteFrom("toy").execute();
    throw new Error("changed my mind");
  }), /changed my mind/);
  assert.deepEqual({ ...await db.selectFrom("toy").selectAll().executeTakeFirst() }, { id: Number(insertId), name: "ball" });
});

test("foreign keys are on, and a migration keeps the children", async () => {
  await client.batch(["CREATE TABLE p (id INTEGER PRIMARY KEY)", "CREATE TABLE c (p REFERENCES p ON DELETE CASCADE)", "INSERT INTO p VALUES (1), (2)", "INSERT INTO c VALUES (1), (2)"]);
  await client.execute("DELETE FROM p WHERE id = 1");
  await client.execute("PRAGMA foreign_keys = OFF");
  await assert.rejects(client.execute("REPLACE INTO p VALUES (2)"), /executeMultiple/);
  await client.execute("PRAGMA foreign_keys = ON");
  await client.migrate(["CREATE TABLE q (id INTEGER PRIMARY KEY)", "INSERT INTO q SELECT * FROM p", "DROP TABLE p", "ALTER TABLE q RENAME TO p"]);
  assert.deepEqual(await column(other, "SELECT p FROM c"), [2n]);
});

test("clusterFetch does each write once although its first answer gets lost", async () => {
  const insert = await newTable("lost");
  const seen = new Set();
  const lossy = async (url, init) => {
    const answer = await fetch(url, init);
    const key = init.headers?.get("idempotency-key");
    if (key && !seen.has(key) && seen.add(key)) throw new Error("lost");
    return answer;
  };
  const db = createClient({ url: urls[0], fetch: clusterFetch(urls, { fetch: lossy }) });
  await db.execute(insert("single"));
  await db.batch([insert("batch")]);
  const tx = await db.transaction("write");
  await tx.execute(insert("open"));
  await tx.commit();
  assert.ok(seen.size >= 4);
  assert.deepEqual(await column(other, "SELECT x FROM lost ORDER BY rowid"), ["single", "batch", "open"]);
  assert.deepEqual(await column(db, "PRAGMA foreign_keys"), [1]);

  const many = Array.from({ length: 600 }, (_, i) => insert(i)); // their answer is too long to be kept
  await assert.rejects(db.batch(many), (error) => error.code === "CONFLICT" && error.cause.proto.outcome === "done");
  assert.deepEqual(await column(other, "SELECT count(*) FROM lost"), [603n]);
});

test("clusterFetch leaves a node that hangs, and says whether a failed request may have run", async () => {
  const silent = createServer(() => {});
  await new Promise((listening) => silent.listen(0, "127.0.0.1", listening));
  const url = `http://127.0.0.1:${silent.address().port}`;
  const ask = (nodes, options) => column(createClient({ url, fetch: clusterFetch(nodes, options) }), "SELECT 7");
  try {
    assert.deepEqual(await ask([url, ...urls]), [7]);
    await assert.rejects(ask([url], { timeout: 100 }), { code: "OUTCOME_UNKNOWN" });
  } finally {
    silent.closeAllConnections();
    await new Promise((closed) => silent.close(closed));
  }
  const refusing = () => Promise.reject(new TypeError("fetch failed", { cause: { code: "ECONNREFUSED" } }));
  await assert.rejects(ask([url], { timeout: 100, fetch: refusing }), { code: "UNAVAILABLE" });
  assert.throws(() => clusterFetch("db1:4001"), TypeError);
});

test("clusterFetch leaves a silent connection to a load balancer that offers HTTP/2", async (t) => {
  execFileSync("quorate", ["setup", "balancer", "db1", "--trial"]);
  setDefaultCACertificates([readFileSync("balancer/ca.pem")]);
  let silentPort;
  const options = { cert: readFileSync("balancer/db1/http.pem"), key: readFileSync("balancer/db1/http.key"), allowHTTP1: true };
  const balancer = createSecureServer(options, (request, response) => {
    silentPort ??= request.socket.remotePort;
    if (request.socket.remotePort !== silentPort) response.end(request.url === "/healthz" ? "lost\n" : "done");
  });
  balancer.on("secureConnection", (socket) => t.after(() => socket.destroy()));
  t.after(() => balancer.close());
  await once(balancer.listen(0, "127.0.0.1"), "listening");
  const url = `https://127.0.0.1:${balancer.address().port}`;
  const response = await clusterFetch([url])(`${url}/v2/pipeline`, { method: "POST", body: "{}" });
  assert.equal(await response.text(), "done");
});

test("clusterFetch knows that nothing was sent after an error of a name, a connect or a certificate", async () => {
  const fail = (cause) => clusterFetch(urls, { timeout: 1, fetch: () => Promise.reject(new TypeError("fetch failed", { cause })) })(urls[0]);
  const unreachable = { code: "EHOSTUNREACH", syscall: "connect" };
  const codes = ["ENOTFOUND", "UND_ERR_CONNECT_TIMEOUT", "CERT_HAS_EXPIRED", "UNABLE_TO_VERIFY_LEAF_SIGNATURE", "ERR_TLS_CERT_ALTNAME_INVALID"];
  for (const cause of [...codes.map((code) => ({ code })), { syscall: "getaddrinfo" }, unreachable, new AggregateError([unreachable])]) {
    await assert.rejects(fail(cause), { code: "UNAVAILABLE" });
  }
  for (const cause of [undefined, { code: "ECONNRESET" }, { ...unreachable, syscall: "read" }, new AggregateError([unreachable, {}])]) {
    await assert.rejects(fail(cause), { code: "OUTCOME_UNKNOWN" });
  }
});

// For each library: its database, and how a transaction runs SQL and returns the rows.
const LIBRARIES = {
  libsql: [(options) => createClient(options), async (tx, text) => (await tx.execute(text)).rows],
  drizzle: [(connection) => drizzle({ connection }), (tx, text) => tx.all(sql.raw(text))],
  kysely: [(options) => new Kysely({ dialect: new LibsqlDialect(options) }), async (tx, text) => (await kyselySql.raw(text).execute(tx)).rows],
};

for (const [name, [open, run]] of Object.entries(LIBRARIES)) {
  const connect = (options) => open({ url: urls[0], fetch: clusterFetch(urls, options) });

  // Its work stores the number of rows. Another client adds a row during each of its first `conflicts` calls, which an exclusive transaction would block.
  async function counting(table, conflicts) {
    await newTable(table);
    const counts = [];
    const work = async (tx) => {
      const [{ n }] = await run(tx, `SELECT count(*) AS n FROM ${table}`);
      if (counts.push(n) <= conflicts) await other.execute(`INSERT INTO ${table} VALUES (NULL)`);
      await run(tx, `INSERT INTO ${table} VALUES (${n})`);
      return n;
    };
    return { work, counts, stored: () => column(other, `SELECT x FROM ${table} WHERE x NOT NULL`) };
  }

  test(`${name}: transact retries the outermost function after a conflict, and commits once`, async () => {
    const { work, counts, stored } = await counting(`${name}_retried`, 2);
    let outerCalls = 0;
    assert.equal(await transact(connect(), (tx) => ++outerCalls && transact(tx, work)), 2);
    assert.deepEqual([outerCalls, counts, await stored()], [3, [0, 1, 2], [2n]]);
  });

  test(`${name}: transact throws the conflict of its last attempt, and any other error at once`, async () => {
    const { work, counts, stored } = await counting(`${name}_failed`, 2);
    await assert.rejects(transact(connect(), work, { attempts: 2 }), (error) => (error.code ?? error.cause.code) === "SQLITE_BUSY");
    await assert.rejects(transact(connect(), async (tx) => Promise.reject(new Error(`after ${await work(tx)}`))), /after 2/);
    assert.deepEqual([counts, await stored()], [[0, 1, 2], []]);
  });

  test(`${name}: transact does not retry a commit with an unknown outcome`, async () => {
    const { work, counts, stored } = await counting(`${name}_unknown`, 0);
    const send = clusterFetch(urls);
    const losing = async (request) => {
      const body = await request.text();
      const answer = await send(request.url, { method: "POST", body });
      if (body.includes('"COMMIT"')) throw Object.assign(new Error("lost"), { code: "OUTCOME_UNKNOWN" });
      return answer;
    };
    await assert.rejects(transact(open({ url: urls[0], fetch: losing }), work), { code: "OUTCOME_UNKNOWN" });
    assert.deepEqual([counts, await stored()], [[0], [0n]]);
  });
}

test("transact retries a conflict in a nested transaction of Drizzle", async () => {
  await newTable("nested");
  const db = drizzle({ connection: { url: urls[0], fetch: clusterFetch(urls) } });
  let calls = 0;
  await transact(db, (tx) => tx.transaction(async (inner) => {
    await inner.run("INSERT INTO nested SELECT count(*) FROM nested RETURNING x");
    if (++calls === 1) await other.execute("INSERT INTO nested VALUES (7)");
    await inner.run("CREATE INDEX nested_x ON nested (x)"); // a change of the schema validates the transaction before its COMMIT
  }));
  assert.deepEqual([calls, await column(other, "SELECT x FROM nested ORDER BY x")], [2, [1n, 7n]]);
});

test("another transaction keeps its BEGIN IMMEDIATE, also inside the function of transact", async () => {
  const begins = [];
  const recording = (url, init) => {
    begins.push(...new TextDecoder().decode(init.body).match(/(?<="sql":")BEGIN \w+/g) ?? []);
    return fetch(url, init);
  };
  const db = drizzle({ connection: { url: urls[0], fetch: clusterFetch(urls, { fetch: recording }) } });
  await transact(db, () => db.transaction((tx) => tx.run(sql`SELECT ${"SELECT 'quorate-fetch: BEGIN CONCURRENT'"}`)));
  assert.deepEqual(begins, ["BEGIN CONCURRENT", "BEGIN IMMEDIATE"]);
});

test("with preferFirst, clusterFetch stays at a follower, leaves it when it fails, and returns after a minute", async (t) => {
  const insert = await newTable("near");
  const { leader, members } = await (await fetch(`${urls[0]}/v1/cluster/members`)).json();
  const leading = members.find((member) => member.id === leader).api_address;
  const near = urls.find((url) => url !== leading);
  let isDown = false;
  let asked = [];
  const recording = (url, init) => {
    if (!url.endsWith("/healthz")) asked.push(new URL(url).origin);
    return isDown && url.startsWith(near) ? Promise.reject(new Error("down")) : fetch(url, init);
  };
  const open = (options) => createClient({ url: near, fetch: clusterFetch([near, leading], { fetch: recording, ...options }) });
  const nodesOf = async (db, ...statements) => {
    asked = [];
    for (const statement of statements) await db.execute(statement);
    return asked;
  };
  const db = open({ preferFirst: true });

  assert.deepEqual(await nodesOf(open(), "SELECT 1", "SELECT 1"), [near, leading]);
  assert.deepEqual(await nodesOf(db, "SELECT 1", insert(1)), [near, near]);
  isDown = true;
  assert.deepEqual(await nodesOf(db, insert(2), insert(3)), [near, leading, leading]);
  isDown = false;
  const now = Date.now;
  t.mock.method(Date, "now", () => now() + 60_000);
  assert.deepEqual(await nodesOf(db, insert(4), insert(5)), [near, near]);
  assert.deepEqual(await column(other, "SELECT count(*) FROM near"), [5n]);
});

test("when the leader dies, no half of a transaction is kept, and the other nodes go on", async () => {
  const insert = await newTable("halves");
  const { leader, members } = await (await fetch(`${urls[0]}/v1/cluster/members`)).json();
  const dead = urls.indexOf(members.find((member) => member.id === leader).api_address);
  const alive = clients[(dead + 1) % 3];
  const tx = await alive.transaction("write");
  await tx.execute(insert("first half"));

  execFileSync("quorate", ["local", "kill", String(leader), "--dir", process.env.CLUSTER]);

  await assert.rejects(tx.execute(insert("second half")), { code: "SQLITE_ABORT" });
  await assert.rejects(tx.commit(), { code: "SQLITE_ABORT" });
  await assert.rejects(clients[dead].execute("SELECT 1"), /fetch failed/);
  await createClient({ url: urls[dead], fetch: clusterFetch([urls[dead], ...urls]) }).execute(insert("later"));
  assert.deepEqual(await column(alive, "SELECT x FROM halves"), ["later"]);
});
