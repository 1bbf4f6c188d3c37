"use strict";
// The tab "Tables": the schema, and the rows of one table or view. A page of rows begins after the key of the row
// before it, so all pages cost the same. Where SQLite cannot seek by a key, as in a view, a page begins at an OFFSET.

const PAGE_ROWS = 100;
const sqlName = (name) => `"${name.replaceAll('"', '""')}"`;
const sqlText = (text) => `'${text.replaceAll("'", "''")}'`; // as a parameter, the name x'00' would be refused
const sqlColumn = (name) => `t.${sqlName(name)}`;            // without "t.", a dropped column would become a string

let loading = new AbortController();

// Runs WORK(signal), and aborts the work before it, so that a late answer cannot replace a newer one.
function load(work) {
    loading.abort();
    loading = new AbortController();
    report($("table-outcome"), () => work(loading.signal));
}

/* ---- the schema ---- */

async function describe([name, type, withoutRowid], signal) {
    const text = sqlText(name);
    const [columns, indexes, definitions, primaryKey] = await read([
        `SELECT name AS "Column", type AS "Type", coalesce(dflt_value, '') AS "Default",
                concat_ws(', ', iif(pk, 'primary key', NULL), iif("notnull", 'not null', NULL), iif(hidden, 'generated', NULL)) AS "Properties"
         FROM pragma_table_xinfo(${text}) WHERE hidden != 1`,
        `SELECT i.name AS "Index",
                (SELECT group_concat(coalesce(name, '(expression)') || iif("desc", ' DESC', ''), ', ') FROM pragma_index_xinfo(i.name) WHERE key) AS "Columns",
                concat_ws(', ', iif("unique", 'unique', NULL), iif(partial, 'partial', NULL)) AS "Properties"
         FROM pragma_index_list(${text}) i ORDER BY 1`,
        `SELECT sql || ';' FROM sqlite_schema WHERE tbl_name = ${text} COLLATE NOCASE AND sql NOT NULL`,
        `SELECT c.name, c.coll, c."desc" FROM pragma_index_list(${text}) i, pragma_index_xinfo(i.name) c WHERE i.origin = 'pk' AND c.key ORDER BY c.seqno`,
    ], signal);
    const names = columns.values.map((row) => row[0]), definition = definitions.values.join("\n");
    const rowid = ["rowid", "_rowid_", "oid"].find((alias) => !names.some((column) => column.toLowerCase() === alias));
    let key = [];
    if (withoutRowid) {
        key = primaryKey.values.map(([column, collation, descends]) => ({ sql: `${sqlColumn(column)} COLLATE ${sqlName(collation)}`, descends }));
    } else if (rowid && (type === "table" || (type === "virtual" && /\bUSING\W+fts5\b/i.test(definition)))) {
        key = [{ sql: `t.${rowid}`, descends: false }];
    }
    return { name, names, key, columns, indexes, definition };
}

function showStructure({ name, columns, indexes, definition }) {
    const lists = [columns, indexes].filter((list) => list.values.length).map((list) => table(list.columns, list.values));
    $("table-name").textContent = name;
    $("table-summary").textContent = `Columns (${columns.values.length}), indexes (${indexes.values.length}) and definition`;
    $("structure").replaceChildren();
    for (const part of [...lists, make("pre", definition)]) $("structure").appendChild(make("div", null, { class: "scroll" })).append(part);
}

/* ---- rows. SOURCE is a result of describe(). The key of a row is a list of SQL literals. ---- */

// SQLite writes the literal, so that no digit or byte changes. quote() would cut text at a NUL.
const literalOf = ({ sql }) => `iif(typeof(${sql}) = 'text', '(x''' || hex(${sql}) || ''' || '''')', quote(${sql}))`;
const equalTo = (key, literals) => literals.map((literal, i) => `${key[i].sql} = ${literal}`);

// One character more than LENGTH shows that the value is longer.
function shortened(name, length) {
    const column = sqlColumn(name);
    return `iif(length(${column}) > ${length}, substr(${column}, 1, ${length + 1}), ${column})`;
}

// Returns statements whose rows, joined, begin with the page and the row after it. Each row ends with its key.
// The rows after (A, B) are those with a = A AND b > B, then those with a > A. (a, b) > (A, B) cannot mix ASC and DESC.
// Without a key, the row before the page comes first, to show whether the rows have moved.
function pageStatements({ name, names, key }, after, offset, reversed) {
    const select = `SELECT ${[...names.map((column) => shortened(column, CELL_CHARS)), ...key.map(literalOf)]} FROM ${sqlName(name)} t`;
    if (!key.length) return [`${select} LIMIT ${PAGE_ROWS + 2} OFFSET ${Math.max(offset - 1, 0)}`];
    const descends = (part) => Boolean(part.descends) !== reversed;
    const orderBy = (parts) => `ORDER BY ${parts.map((part) => `${part.sql} ${descends(part) ? "DESC" : "ASC"}`)} LIMIT ${PAGE_ROWS + 1}`;
    if (!after) return [`${select} ${orderBy(key)}`];
    return key.map((part, i) => {
        const conditions = [...equalTo(key, after.slice(0, i)), `${part.sql} ${descends(part) ? "<" : ">"} ${after[i]}`];
        return `${select} WHERE ${conditions.join(" AND ")} ${orderBy(key.slice(i))}`;
    }).reverse();
}

// A key or an OFFSET can lead to another row after a write. So a row that is read again is compared with what the page has shown.
const cellsOf = (names, row) => JSON.stringify(names.map((name, c) => [row[c]?.constructor.name, String(row[c]).slice(0, CELL_CHARS)]));
const looksSame = (names, shown, row) => row !== undefined && cellsOf(names, shown) === cellsOf(names, row);

// Selects all columns, as the page does: with fewer, SQLite could use an index that has another order.
async function readRow({ name, names, key }, shown, offset) {
    const place = key.length ? `WHERE ${equalTo(key, shown.slice(names.length)).join(" AND ")}` : `LIMIT 1 OFFSET ${offset}`;
    const [{ values }] = await read([`SELECT ${names.map((column) => shortened(column, VALUE_CHARS))} FROM ${sqlName(name)} t ${place}`]);
    if (!looksSame(names, shown, values[0])) throw new Error("The row was changed, moved or deleted. Reload the page, or use Query.");
    return values[0];
}

// ENDS has the last row of each earlier page. Returns a message.
async function showPage(source, ends, signal) {
    const offset = ends.length * PAGE_ROWS, reversed = $("reversed").checked, before = ends.at(-1);
    const found = (await read(pageStatements(source, before?.slice(source.names.length), offset, reversed), signal)).flatMap((result) => result.values);
    const hasMoved = before && !source.key.length && !looksSame(source.names, before, found.shift());
    const rows = found.slice(0, PAGE_ROWS), isLast = found.length <= PAGE_ROWS;
    const leadTo = (id, newEnds, disabled) => Object.assign($(id), { disabled, onclick: () => load((s) => showPage(source, newEnds, s)) });
    $("table-rows").replaceChildren(table(source.names, rows, async (r, c) => (await readRow(source, rows[r], offset + r))[c]));
    $("table-rows").scrollTop = 0;
    leadTo("first", [], !ends.length);
    leadTo("previous", ends.slice(0, -1), !ends.length);
    leadTo("next", [...ends, rows.at(-1)], isLast);
    leadTo("reversed", [], !source.key.length);
    $("pager").hidden = false;
    if (isLast && !ends.length) return rowCount(rows.length);
    const range = rows.length ? `Rows ${count(offset + 1)} to ${count(offset + rows.length)}${reversed ? " from the end" : ""}` : "No more rows";
    return hasMoved ? `${range}. The earlier rows have changed, so this page may skip or repeat rows.` : range;
}

/* ---- the tab ---- */

function tableLink([name, type], isCurrent) {
    const link = make("a", null, { href: `#tables?${new URLSearchParams({ name })}`, title: name, "aria-current": isCurrent });
    link.append(make("span", name), make("small", type === "table" ? "" : type));
    return link;
}

// Shows the list and the table NAME, or the first table if NAME is null. Returns a message.
async function showTables(name, signal) {
    $("table").hidden = $("pager").hidden = true;
    const [{ values: all }] = await read([`SELECT name, type, wr FROM pragma_table_list
        WHERE schema = 'main' AND type != 'shadow' AND name NOT GLOB 'sqlite_*' ORDER BY name COLLATE NOCASE`], signal);
    const chosen = name === null ? all[0] : all.find((row) => row[0] === name), hadFocus = $("table-list").matches(":focus-within");
    fill($("table-list"), ...all.map((row) => tableLink(row, row === chosen)));
    if (hadFocus) $("table-list").children[all.indexOf(chosen)]?.focus();
    if (!chosen) return all.length ? "This table does not exist." : "There are no tables yet. Create one in the tab SQL.";

    const source = await describe(chosen, signal), selectAll = `SELECT * FROM ${sqlName(source.name)}`;
    showStructure(source);
    $("table-csv").onclick = () => load(async (s) => saveCsv(source.name, (await read([selectAll], s))[0]));
    $("table-query").onclick = () => edit(selectAll);
    $("table-rows").replaceChildren();
    $("reversed").checked = false;
    $("table").hidden = false;
    return showPage(source, [], signal);
}

$("tab-tables").addEventListener("show", (event) => load((signal) => showTables(event.detail.get("name"), signal)));
