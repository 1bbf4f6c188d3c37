// ESLint's recommended rules, for `tidy javascript`. The packages of package.json are found through NODE_PATH.
"use strict";
const { recommended } = require("@eslint/js").configs;
const globals = require("globals");

// The scripts of the status page share one scope. A script names what it takes from others in a comment "global", and what it gives
// them in a comment "exported".
const BROWSER = "http/ui/**";

module.exports = [
    recommended,
    { files: [`${BROWSER}/*.js`], languageOptions: { sourceType: "script" } },
    { files: [BROWSER], languageOptions: { globals: globals.browser } },
    { ignores: [BROWSER], languageOptions: { globals: globals.nodeBuiltin } },
    { files: ["**/*.cjs"], languageOptions: { globals: globals.node } },
];
