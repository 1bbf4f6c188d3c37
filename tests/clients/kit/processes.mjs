// Processes and ports of a test. A process that still runs when the test's process ends is killed.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";

const PATIENCE_MS = 300_000;
const running = new Set();
process.on("exit", () => running.forEach((child) => child.kill("SIGKILL")));
for (const signal of ["SIGTERM", "SIGINT"]) process.on(signal, () => process.exit(1));

// Returns the first result of `check` that is true.
export async function eventually(what, check) {
  for (const end = Date.now() + PATIENCE_MS; Date.now() < end; await sleep(20)) {
    const result = await check();
    if (result) return result;
  }
  throw new Error(`time ran out while waiting for ${what}`);
}

// `output` has both streams so far. `ended` gives the exit status, or the name of the signal.
export function start(command, words, { env, ...options } = {}) {
  const child = spawn(command, words, { stdio: ["ignore", "pipe", "pipe"], env: { ...process.env, ...env }, ...options });
  running.add(child);
  const started = {
    output: "",
    ended: once(child, "close").then(([status, signal]) => status ?? signal).finally(() => running.delete(child)),
    stop(signal = "SIGTERM") {
      child.kill(signal);
      return started.ended;
    },
    signal: (name) => child.kill(name),
    // Returns the match, and fails if the process ends without one.
    prints: (pattern) => eventually(`${command} to print ${pattern}`, () => {
      const match = pattern.exec(started.output);
      if (!match && !running.has(child)) throw new Error(`${command} has ended: ${started.output}`);
      return match;
    }),
  };
  for (const stream of [child.stdout, child.stderr]) stream.setEncoding("utf8").on("data", (text) => (started.output += text));
  return started;
}

export async function run(command, words, options) {
  const started = start(command, words, { timeout: PATIENCE_MS, killSignal: "SIGKILL", ...options });
  return { status: await started.ended, output: started.output };
}

// Returns the output, and fails unless the exit status is 0.
export async function succeed(command, words, options) {
  const { status, output } = await run(command, words, options);
  if (status !== 0) throw new Error(`${command} ${words.join(" ")} ended with ${status}: ${output}`);
  return output;
}

// Returns the URL of the server, on a free port.
export async function listen(server) {
  await once(server.listen(0, "127.0.0.1"), "listening");
  return `http://127.0.0.1:${server.address().port}`;
}

// Returns a port that the kernel gives to no other test. A connection holds it, so nothing listens there, and a server can still bind it.
export async function holdPort() {
  const server = createServer((socket) => socket.unref()).unref();
  await listen(server);
  const socket = connect({ host: "127.0.0.1", port: server.address().port, localAddress: "127.0.0.1" });
  await once(socket, "connect");
  return socket.unref().localPort;
}
