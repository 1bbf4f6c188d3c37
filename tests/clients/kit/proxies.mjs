// The two programs that give a client one URL for all nodes. Each function returns the process, with its `url`.
import { existsSync, mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { resolve } from "node:path";
import { eventually, holdPort, start } from "./processes.mjs";

const PACKAGE = "node_modules/quorate-fetch";
export const FORWARD = resolve(PACKAGE, JSON.parse(readFileSync(`${PACKAGE}/package.json`)).bin["quorate-forward"]);
export const NGINX = `${process.env.SOURCE}/build/clients/nginx/usr/sbin/nginx`;
export const WITHOUT_NGINX = !existsSync(NGINX) && "run scripts/install-clients nginx";

export async function startForwarder(words, env) {
  const forwarder = start(FORWARD, ["--listen", "127.0.0.1:0", ...words], { env });
  return Object.assign(forwarder, { url: (await forwarder.prints(/listening url=(\S+)\n/))[1] });
}

// Only the addresses and the path of the CA differ from packaging/nginx.conf.
export async function startNginx(urls, ca) {
  const address = `127.0.0.1:${await holdPort()}`;
  const prefix = resolve(mkdtempSync("nginx."));
  const site = readFileSync(`${process.env.SOURCE}/packaging/nginx.conf`, "utf8")
    .replace(/db(\d):4001/g, (_, n) => new URL(urls[n - 1]).host).replaceAll("127.0.0.1:4000", address).replace("/etc/nginx/quorate-ca.pem", ca);
  const folders = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((name) => `${name}_temp_path ${name};`).join(" ");
  writeFileSync(`${prefix}/nginx.conf`, `daemon off; master_process off; pid pid; error_log stderr; events {}\nhttp { access_log off; ${folders}\n${site}}`);
  const nginx = start(NGINX, ["-p", prefix, "-c", "nginx.conf", "-e", "stderr"]);
  await eventually("nginx to listen", () => {
    if (nginx.output.includes("[emerg]")) throw new Error(nginx.output);
    return fetch(`http://${address}/`).then((answer) => answer.text(), () => false);
  });
  return Object.assign(nginx, { url: `http://${address}` });
}
