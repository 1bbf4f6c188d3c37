"use strict";
// What all tabs of the status page use. Text of users is only ever set as textContent.

const ANSWER_BYTES_MAX = 128e6;
const $ = (id) => document.getElementById(id);

function make(name, text, attributes = {}) {
    const element = document.createElement(name);
    if (text !== undefined && text !== null) element.textContent = text;
    for (const [key, value] of Object.entries(attributes)) element.setAttribute(key, value);
    return element;
}

// Leaves ELEMENT as it is, with the focus in it, if it has this content.
function fill(element, ...content) {
    const filled = element.cloneNode(false);
    filled.append(...content);
    if (!filled.isEqualNode(element)) element.replaceChildren(...filled.childNodes);
}

function button(text, onclick, attributes) {
    return Object.assign(make("button", text, { type: "button", ...attributes }), { onclick });
}

// Runs WORK, and shows in the element OUTCOME the text that it returns, or its error.
async function report(outcome, work) {
    Object.assign(outcome, { textContent: "running", className: "" });
    try {
        outcome.textContent = await work();
    } catch (error) {
        if (error.name !== "AbortError") Object.assign(outcome, { textContent: error.message, className: "bad" });
    }
}

/* ---- numbers in words ---- */

function count(n) {
    if (n === null || Number.isNaN(n)) return "–";
    return n >= 10000 ? Math.round(n).toLocaleString("en") : n >= 10 || Number.isInteger(n) ? String(Math.round(n)) : n.toFixed(1);
}

const rowCount = (n) => `${count(n)} ${n === 1 ? "row" : "rows"}`;

function bytes(n) {
    if (n === null || n === undefined) return "no limit known";
    const units = ["B", "KB", "MB", "GB", "TB"];
    let unit = 0;
    while (n >= 1000 && unit < units.length - 1) {
        n /= 1000;
        unit++;
    }
    return `${n >= 100 || unit === 0 ? Math.round(n) : n.toFixed(1)} ${units[unit]}`;
}

function duration(ms) {
    if (ms < 1000) return `${ms < 10 ? ms.toFixed(1) : Math.round(ms)} ms`;
    const s = ms / 1000;
    if (s < 120) return `${Math.round(s)} s`;
    if (s < 7200) return `${Math.round(s / 60)} min`;
    return s < 172800 ? `${Math.round(s / 3600)} h` : `${Math.round(s / 86400)} days`;
}

/* ---- requests ---- */

function reasonIn(text) {
    try {
        const { error, message } = JSON.parse(text);
        return error ?? message ?? text;
    } catch {
        return text.trim();
    }
}

// Errors have the STATUS and REASON of the answer, if there is one. fetch() refuses URLs with a login, which the page's own may have.
// Because of X-Requested-With, the browser opens no dialog for a login, and the status is 403 if the account lacks a permission.
async function ask(path, { headers, ...options } = {}) {
    const answer = await fetch(location.origin + path, {
        cache: "no-store", headers: { "X-Requested-With": "status-page", ...authorization(), ...headers }, ...options,
    });
    const size = Number(answer.headers.get("Content-Length")), reason = answer.headers.get("X-Quorate-Reason");
    if (size > ANSWER_BYTES_MAX) {
        answer.body.cancel();
        throw new Error(`The result has ${bytes(size)}, and this page takes ${bytes(ANSWER_BYTES_MAX)}. Use: quorate sql --csv`);
    }
    const text = await answer.text();
    if (!answer.ok) throw Object.assign(new Error(`${answer.status}: ${reasonIn(text).replace(/^(.{600}).+/s, "$1...")}`), { status: answer.status, reason });
    return text;
}

/* ---- tabs: the URL ends with #cluster, #tables, #tables?name=NAME or #sql ---- */

// Sends the event "show" to the tab, with the parameters of the URL.
function showTab() {
    const [name, parameters] = location.hash.slice(1).split("?"), shown = $(`tab-${name}`) ?? $("tab-cluster");
    for (const link of document.querySelectorAll("header nav a")) {
        const tab = $(`tab-${link.hash.slice(1)}`);
        tab.hidden = tab !== shown;
        link.setAttribute("aria-current", tab === shown);
    }
    shown.dispatchEvent(new CustomEvent("show", { detail: new URLSearchParams(parameters) }));
}

addEventListener("hashchange", showTab);
addEventListener("DOMContentLoaded", showTab);
