// A fetch for @libsql/client. It sends a request to one node after the other until one answers, and prefers the leader.
// Nodes do a request once however often it comes: they know it by its baton, and the first of a stream by its idempotency key.

const REPEATED_STATUSES = new Set([408, 429, 502, 503, 504]);
const PAUSES_MS = [20, 50, 100, 200]; // after each round of all nodes
const SILENCE_MS = 1000; // then a second request checks that the node is alive
const AVOID_MS = 60_000; // after a failure: followers may reach a leader that this process cannot

const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

function parseNodes(urls) {
  const texts = (typeof urls === "string" ? urls.split(",") : [...urls]).map((url) => url.trim()).filter(Boolean);
  const wrong = texts.find((url) => !/^https?:\/\//i.test(url) || !URL.canParse(url));
  if (texts.length === 0 || wrong !== undefined) {
    throw new TypeError(`invalid node "${wrong ?? ""}": give URLs such as https://db1:4001`);
  }
  return texts.map((url) => ({ base: new URL(url).href.replace(/\/$/, ""), avoidedUntil: 0 }));
}

// A long statement and a node that hangs are both silent. Only the first lets the node answer another request.
function watch(send, node, attempt) {
  let timer;
  const probe = async () => {
    try {
      await (await send(`${node.base}/v3`, { signal: AbortSignal.timeout(SILENCE_MS), redirect: "manual" })).arrayBuffer();
      if (timer) timer = setTimeout(probe, SILENCE_MS);
    } catch {
      attempt.abort(new Error("the node hangs"));
    }
  };
  timer = setTimeout(probe, SILENCE_MS);
  return () => {
    clearTimeout(timer);
    timer = undefined;
  };
}

// The body is read here, so that an answer which breaks off is repeated, too.
async function ask(send, node, path, init, deadline, hasOthers) {
  const attempt = new AbortController();
  const timer = setTimeout(() => attempt.abort(new Error("no answer in time")), deadline - Date.now());
  const unwatch = hasOthers ? watch(send, node, attempt) : () => {};
  try {
    const signal = init.signal ? AbortSignal.any([init.signal, attempt.signal]) : attempt.signal;
    const answer = await send(node.base + path, { ...init, signal, redirect: "manual" });
    const body = await answer.arrayBuffer();
    return new Response(body.byteLength > 0 ? body : null, answer);
  } finally {
    clearTimeout(timer);
    unwatch();
  }
}

// A node names a reason in each refusal, and says if the outcome is unknown. A proxy that fails cannot know.
function leavesDoubt(answer) {
  const reason = answer.headers.get("x-quorate-reason");
  return reason === "unknown" || (reason === null && answer.status >= 500);
}

export function clusterFetch(urls, { timeout = 30_000, fetch: send = globalThis.fetch } = {}) {
  const nodes = parseNodes(urls);
  let preferred = 0;

  // Credentials go only to the nodes that the program has named.
  function moveToLeader(answer) {
    const leader = nodes.findIndex((node) => node.base === answer.headers.get("x-quorate-leader"));
    if (leader >= 0 && nodes[leader].avoidedUntil <= Date.now()) preferred = leader;
  }

  return async (input, options) => {
    const request = options === undefined && typeof input.arrayBuffer === "function" ? input : new Request(input, options);
    const url = new URL(request.url);
    const path = url.pathname.replace(/^.*(?=\/v[23](-protobuf)?(\/|$))/, "") + url.search;
    const headers = new Headers([...request.headers]);
    if (!headers.has("idempotency-key")) headers.set("idempotency-key", crypto.randomUUID());
    const body = request.method === "POST" ? await request.arrayBuffer() : undefined;
    const init = { method: request.method, headers, body, signal: request.signal };
    const deadline = Date.now() + timeout;
    const problems = new Map();
    let mayHaveRun = false;

    for (let attempts = 1, at = preferred; ; attempts++, at = (at + 1) % nodes.length) {
      const node = nodes[at];
      try {
        const answer = await ask(send, node, path, init, deadline, nodes.length > 1);
        if (!REPEATED_STATUSES.has(answer.status)) {
          moveToLeader(answer);
          return answer;
        }
        mayHaveRun ||= leavesDoubt(answer);
        problems.set(node.base, `status ${answer.status}: ${(await answer.text()).slice(0, 300)}`);
      } catch (error) {
        request.signal?.throwIfAborted();
        mayHaveRun ||= error.cause?.code !== "ECONNREFUSED";
        problems.set(node.base, error.cause?.message || error.message);
      }
      node.avoidedUntil = Date.now() + AVOID_MS;
      if (preferred === at) preferred = (at + 1) % nodes.length;
      if (attempts % nodes.length === 0) await sleep(PAUSES_MS[Math.min(attempts / nodes.length, PAUSES_MS.length) - 1]);
      if (Date.now() >= deadline) {
        const causes = [...problems].map(([base, problem]) => `${base}: ${problem}`).join("; ");
        const error = new Error(`no node served the request within ${timeout} ms${mayHaveRun ? ", and its outcome is unknown" : ""} (${causes})`);
        throw Object.assign(error, { code: mayHaveRun ? "OUTCOME_UNKNOWN" : "UNAVAILABLE" });
      }
    }
  };
}
