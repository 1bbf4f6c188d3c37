// Sends one attempt to a node, for the option `fetch` of clusterFetch().
// The fetch of Node.js would end a request after five minutes without an answer, and cannot be given a CA.
import http from "node:http";
import https from "node:https";
import { Readable } from "node:stream";

const IDLE_MS = 30_000; // of a kept connection; a node closes it after 60 s by default
const STATUSES_WITHOUT_BODY = new Set([204, 205, 304]);

function toResponse(answer) {
  const headers = Object.entries(answer.headersDistinct).flatMap(([name, values]) => values.map((value) => [name, value]));
  const hasBody = !STATUSES_WITHOUT_BODY.has(answer.statusCode);
  if (!hasBody) answer.resume();
  return new Response(hasBody ? Readable.toWeb(answer) : null, { status: answer.statusCode, headers });
}

// `ca` has the trusted certificates in PEM form. Without it, those of Node.js are trusted.
export function createTransport(ca) {
  const options = { keepAlive: true, timeout: IDLE_MS };
  const [plain, secure] = [new http.Agent(options), new https.Agent({ ...options, ca })];

  return async (url, { method = "GET", headers, body, signal }) => {
    const isSecure = url.startsWith("https:");
    const request = (isSecure ? https : http).request(url, { method, headers: Object.fromEntries(headers), agent: isSecure ? secure : plain, signal });
    let isConnected = false;
    request.on("socket", (socket) => {
      isConnected = request.reusedSocket;
      if (!isConnected) socket.once(isSecure ? "secureConnect" : "connect", () => (isConnected = true));
    });
    return toResponse(await new Promise((resolve, reject) => {
      request.on("response", resolve);
      request.on("error", (error) => {
        // The name of the system call tells clusterFetch() that the node has not got the request.
        const problem = error.cause?.message || error.message || error.code;
        reject(Object.assign(new Error(problem.trim()), isConnected ? {} : { syscall: "connect" }));
      });
      request.end(body === undefined ? undefined : Buffer.from(body));
    }));
  };
}
