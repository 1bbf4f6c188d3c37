// packaging/nginx.conf in front of stand-ins for nodes, which have the certificates of `quorate setup`.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { createServer } from "node:https";
import { createServer as createTcpServer } from "node:net";
import { resolve } from "node:path";
import test from "node:test";
import { listen, succeed } from "../kit/processes.mjs";
import { startNginx, WITHOUT_NGINX } from "../kit/proxies.mjs";

if (WITHOUT_NGINX) {
  console.log(`SKIPPED: ${WITHOUT_NGINX}`);
  process.exit(77);
}
for (const folder of ["cluster", "other"]) await succeed("quorate", ["setup", folder, "db1", "db2", "db3"]);

// Returns a function that posts through nginx, and the requests that the stand-ins have got. `answer` gets the response and the number of each.
async function startAll(t, answer, { ca = "cluster/ca.pem", first } = {}) {
  const got = [];
  const urls = await Promise.all(["db1", "db2", "db3"].map((name) => {
    const files = { cert: readFileSync(`cluster/${name}/http.pem`), key: readFileSync(`cluster/${name}/http.key`) };
    const server = createServer(files, async (request, response) => {
      answer(response, got.push({ headers: request.headers, size: Buffer.concat(await request.toArray()).length }));
    });
    t.after(() => server.close().closeAllConnections());
    return listen(server);
  }));
  const nginx = await startNginx(urls.with(0, first ?? urls[0]), resolve(ca));
  t.after(() => nginx.stop());
  return { got, post: (path, options) => fetch(nginx.url + path, { method: "POST", body: "{}", ...options }) };
}

const failTwice = (response, number) => [() => response.end("done"), () => response.destroy(), () => response.writeHead(503).end()][number % 3]();

test("each attempt of a request has its body, its token and the same key, and the next request has another key", async (t) => {
  const { got, post } = await startAll(t, failTwice);
  const large = { body: Buffer.alloc(5 << 20), headers: { authorization: "Bearer token" } };
  for (const options of [large, {}, { headers: { "idempotency-key": "own" } }]) assert.equal(await (await post("/v2/pipeline", options)).text(), "done");
  const keys = got.map(({ headers }) => headers["idempotency-key"]);
  assert.deepEqual(keys, [keys[0], keys[3], "own"].flatMap((key) => [key, key, key]));
  assert.ok(keys[0].length >= 32 && keys[0] !== keys[3]);
  assert.deepEqual([got[2].size, got[2].headers.authorization], [5 << 20, "Bearer token"]);
});

test("a node's refusal after a lost answer is an unknown outcome, and the next request is served", async (t) => {
  let answer = (response, number) => (number === 1 ? response.destroy() : response.writeHead(503, { "x-quorate-reason": "no_leader" }).end());
  const { post } = await startAll(t, (...given) => answer(...given));
  const failed = await post("/v3/pipeline");
  const headers = ["content-type", "x-quorate-reason"].map((name) => failed.headers.get(name));
  assert.deepEqual([failed.status, ...headers, (await failed.json()).code], [503, "application/json", "unknown", "OUTCOME_UNKNOWN"]);
  answer = (response) => response.writeHead(409, { "x-quorate-leader": "https://db1:4001" }).end("conflict");
  const next = await post("/v3/cursor");
  assert.deepEqual([next.status, next.headers.get("x-quorate-leader"), await next.text()], [409, null, "conflict"]);
});

test("a node that hangs is left at the handshake", async (t) => {
  let connections = 0;
  const silent = createTcpServer((socket) => socket.on("error", () => {}).resume()).on("connection", () => connections++).unref();
  const { post } = await startAll(t, (response) => response.end("done"), { first: await listen(silent) });
  assert.deepEqual([await (await post("/v2/pipeline", { signal: AbortSignal.timeout(50_000) })).text(), connections], ["done", 1]);
});

test("nodes with the certificates of another CA get nothing", async (t) => {
  const { got, post } = await startAll(t, (response) => response.end(), { ca: "other/ca.pem" });
  assert.deepEqual([(await post("/v2/pipeline")).status, got], [503, []]);
});

test("web pages and other routes reach no node", async (t) => {
  const { got, post } = await startAll(t, (response) => response.end());
  for (const origin of ["https://app.example.com", "null"]) assert.equal((await post("/v2/pipeline", { headers: { origin } })).status, 403);
  for (const [method, path] of [["POST", "/db/load"], ["PUT", "/v1/kv/a/v2"]]) assert.equal((await post(path, { method })).status, 404);
  assert.deepEqual(got, []);
});
