// `quorate run` names this script in NODE_OPTIONS. The packages better-sqlite3 and libsql contain their own SQLite, which LD_PRELOAD does not
// reach. So when a program loads one of them, by require() or by import, the script loads the library into that SQLite as an extension.
// The script runs in every Node.js process under `quorate run`, also in an old one that an application ships. So it uses no recent feature.
"use strict";
const fs = require("fs");
const Module = require("module");
const path = require("path");

const LIBRARY = path.join(__dirname, "libquorate-file.so");
const PACKAGE_ENTRY = /\/node_modules\/(better-sqlite3\/lib\/(index|linux-\w+)|libsql\/(index|promise))\.js$/;

// An alias of npm gives a package's folder another name, so the name in its package.json counts, too.
function isPackageEntry(filename) {
  if (PACKAGE_ENTRY.test(filename)) return true;
  const parts = /^(.*\/node_modules\/(?:@[^/]+\/)?[^/]+)\/((?:lib\/)?(?:index|promise|linux-\w+)\.js)$/.exec(filename);
  if (!parts) return false;
  try {
    const { name } = JSON.parse(fs.readFileSync(path.join(parts[1], "package.json"), "utf8"));
    return PACKAGE_ENTRY.test(`/node_modules/${name}/${parts[2]}`);
  } catch {
    return false; // a module needs no package.json
  }
}

// The extension stays loaded after its connection is closed. After a failure the program goes on: its SQLite then refuses links.
function loadLibrary(Database, filename) {
  try {
    const connection = new Database(":memory:");
    try {
      connection.loadExtension(LIBRARY);
    } finally {
      connection.close();
    }
  } catch (error) {
    const remedy = error.message === "not implemented" ? "; upgrade libsql to 0.4 or later, or for libsql/promise to 0.5.29" : "";
    process.stderr.write(`quorate: ${filename} cannot open links: ${error.message}${remedy}\n`);
  }
}

function setsNodeOptions(file) {
  try {
    return fs.statSync(file).isFile() && /^\s*(export\s+)?NODE_OPTIONS\s*=/m.test(fs.readFileSync(file, "utf8"));
  } catch {
    return false; // --env-file-if-exists allows a missing file
  }
}

// Node.js ignores the NODE_OPTIONS of --env-file if the environment has that variable, and it is too late to apply them here.
function refuseHiddenOptions() {
  if (process.env.NODE_OPTIONS?.replace(/--require \S+\/quorate\/preload\.cjs/g, "").trim()) return; // the user's own hide them, too
  process.execArgv.forEach((word, i) => {
    const option = /^--env-file(?:-if-exists)?(?:=(.*))?$/.exec(word);
    const file = option && (option[1] ?? process.execArgv[i + 1]);
    if (file && setsNodeOptions(file)) {
      process.stderr.write(`quorate: NODE_OPTIONS in ${file} has no effect under quorate run: set it in the environment\n`);
      process.exit(2);
    }
  });
}

refuseHiddenOptions();

const load = Module.prototype.load;
Module.prototype.load = function (filename, ...rest) {
  const result = load.call(this, filename, ...rest);
  if (isPackageEntry(filename)) loadLibrary(this.exports, filename);
  return result;
};
