// Records the requests of a client of libSQL as text, and plays them. The lines of a recording are:
//   # TEXT            a comment
//   fails TEXT        the tool fails with this error on an SQLite file, too
//   before SQL        a statement that makes the database on which the client began
//   stream N PATH     an HTTP request on stream N. The indented lines are its content:
//     TYPE [JSON]     a request of the pipeline. For `execute`, the JSON is the statement; one without arguments is a string
//       step JSON     a step of the batch or the cursor above
import { createServer } from "node:http";
import { listen } from "./processes.mjs";

const isDefault = (name, value) => value === null || (["args", "named_args"].includes(name) && value.length === 0) || (name === "want_rows" && value);
const compact = (value) => JSON.stringify(value, (name, member) => (isDefault(name, member) ? undefined : member));
const statementText = (stmt) => (compact(stmt) === compact({ sql: stmt.sql }) ? compact(stmt.sql) : compact(stmt));
const stepLines = (batch) => batch.steps.map((step) => `    step ${compact(step)}`);

function requestLines({ type, ...rest }) {
  if (type === "execute") return [`  execute ${statementText(rest.stmt)}`];
  if (type === "batch") return ["  batch", ...stepLines(rest.batch)];
  return [`  ${type} ${compact(rest)}`.replace(/ {}$/, "")];
}

function parseRequest(type, value) {
  if (type === "execute") return { type, stmt: typeof value === "string" ? { sql: value } : value };
  return type === "batch" || type === "cursor" ? { type, batch: { steps: [] } } : { type, ...value };
}

// Returns the baton and the first error of the answer to a pipeline or a cursor.
function readAnswer(status, text) {
  if (status !== 200) return { error: `status ${status}: ${text}` };
  const [first, ...entries] = text.trim().split("\n").map((line) => JSON.parse(line));
  const errors = (first.results ?? entries).flatMap((result) => [result.error, ...(result.response?.result?.step_errors ?? [])]);
  return { baton: first.baton, error: errors.find(Boolean)?.message };
}

async function ask(cluster, method, path, body) {
  const answer = await cluster.send(`http://localhost${path}`, { method, headers: { authorization: `Bearer ${cluster.token}`, "user-agent": "test" }, body });
  return { status: answer.status, text: await answer.text() };
}

// Starts a server that passes requests to the cluster, with its token. `lines` has those that it has passed.
export async function startRecorder(cluster) {
  const lines = [];
  const streams = new Map(); // by their batons
  let count = 0;
  const server = createServer(async (request, response) => {
    const body = request.method === "POST" ? Buffer.concat(await request.toArray()) : undefined;
    const { status, text } = await ask(cluster, request.method, request.url, body);
    if (body) {
      const [sent, answer] = [JSON.parse(body), readAnswer(status, text)];
      const stream = sent.baton ? streams.get(sent.baton) : ++count;
      streams.set(answer.baton, stream);
      const content = sent.batch ? ["  cursor", ...stepLines(sent.batch)] : sent.requests.flatMap(requestLines);
      lines.push(`stream ${stream} ${request.url}`, ...content);
    }
    response.writeHead(status, { "content-type": "application/json" }).end(text);
  });
  server.keepAliveTimeout = 0;
  return { url: await listen(server), lines, stop: () => server.close().closeAllConnections() };
}

export function formatRecording({ comment, fails, before, lines }) {
  return [`# ${comment}`, ...(fails ? [`fails ${JSON.stringify(fails)}`] : []), ...before.map((sql) => `before ${JSON.stringify(sql)}`), ...lines, ""].join("\n");
}

export function parseRecording(text) {
  const recording = { before: [], exchanges: [] };
  for (const [, word, rest] of text.matchAll(/^ *(\w+) ?(.*)$/gm)) {
    const exchange = recording.exchanges.at(-1);
    if (word === "before") recording.before.push(JSON.parse(rest));
    else if (word === "stream") recording.exchanges.push({ stream: parseInt(rest), path: rest.split(" ")[1], requests: [] });
    else if (word === "fails") recording.fails = JSON.parse(rest);
    else if (word === "step") exchange.requests.at(-1).batch.steps.push(JSON.parse(rest));
    else exchange.requests.push(parseRequest(word, rest && JSON.parse(rest)));
  }
  return recording;
}

// Sends the requests until one fails, and returns its error. Then it closes the streams, as a client does.
export async function play(cluster, exchanges) {
  const batons = new Map();
  async function send({ stream, path, requests }) {
    const content = requests[0]?.type === "cursor" ? { batch: requests[0].batch } : { requests };
    const { status, text } = await ask(cluster, "POST", path, JSON.stringify({ baton: batons.get(stream) ?? null, ...content }));
    const { baton, error } = readAnswer(status, text);
    batons.set(stream, baton);
    return error;
  }
  try {
    for (const exchange of exchanges) {
      const error = await send(exchange);
      if (error !== undefined) return error;
    }
  } finally {
    for (const [stream, baton] of batons) if (baton) await send({ stream, path: "/v2/pipeline", requests: [{ type: "close" }] });
  }
}
