"use strict";
// Splits the text of the tab "SQL" into statements, because a node returns only one result for each text, and tells their kinds.
/* exported bareSql, statementsOf, takesLimit, changesRows, rollsBack, checkRollback, turnsKeysOn, withKeysOn, checkKeys */

const QUOTED_OR_COMMENT = /'[^']*'?|"[^"]*"?|`[^`]*`?|\[[^\]]*\]?|--[^\n]*|\/\*[^]*?(?:\*\/|$)/g;
const isComment = (part) => part[0] === "-" || part[0] === "/";

// Returns SQL at its length, with blanks for its comments, and with quotes for all characters of its strings and quoted names.
const bareSql = (sql) => sql.replace(QUOTED_OR_COMMENT, (part) => (isComment(part) ? " " : "'").repeat(part.length));

// Returns the statements without their semicolons, and without the comments around them. As in sqlite3_complete(), a trigger ends at "; END;".
function statementsOf(sql) {
    const bare = bareSql(sql), statements = [];
    let start = 0;
    for (const { index: end } of `${bare};`.matchAll(/;/g)) {
        const part = bare.slice(start, end), isTrigger = /^\s*(EXPLAIN\s+(QUERY\s+PLAN\s+)?)?CREATE\s+(TEMP(ORARY)?\s+)?TRIGGER\b/i.test(part);
        if (isTrigger && !/;\s*END\s*$/i.test(part) && end < bare.length) continue;
        if (part.trim()) statements.push(sql.slice(end - part.trimStart().length, start + part.trimEnd().length));
        start = end + 1;
    }
    return statements;
}

const takesLimit = (sql) => /^(SELECT|WITH)\b/i.test(sql) && !/\bLIMIT\b[^()]*$/i.test(bareSql(sql));
const changesRows = (sql) => /^(INSERT|REPLACE|UPDATE|DELETE|WITH)\b/i.test(sql);
const rollsBack = (statements) => statements.some((sql) => /^ROLLBACK\b/i.test(sql));

// The statements are one transaction, so a ROLLBACK would also undo what precedes its BEGIN.
function checkRollback(statements) {
    const before = statements.slice(0, Math.max(0, statements.findLastIndex((sql) => /^BEGIN\b/i.test(sql))));
    if (rollsBack(statements) && !before.every((sql) => /^PRAGMA\b/i.test(sql))) {
        throw new Error("ROLLBACK would undo the whole text: run the statements before BEGIN separately.");
    }
}

/* ---- PRAGMA foreign_keys ---- */

// Returns true or false if SQL sets the PRAGMA, null if it reads it, and otherwise undefined.
function keysIn(sql) {
    const words = sql.replace(QUOTED_OR_COMMENT, (part) => (isComment(part) ? " " : ` ${part.slice(1, -1)} `));
    const pragma = words.match(/^PRAGMA\s+(?:\w+\s*\.\s*)?foreign_keys\s*(?:[=(]\s*(\w+)\s*\)?\s*)?$/i);
    return pragma ? (pragma[1] === undefined ? null : /^(on|yes|true|0*[1-9]\d*)$/i.test(pragma[1])) : undefined;
}

const turnsKeysOn = (statements) => keysIn(statements[0]) === true;

// A read cannot turn foreign keys on, and only the PRAGMA itself could show the difference.
const withKeysOn = (sql) => (keysIn(sql) === undefined ? sql : keysIn(sql) ? "-- on" : "SELECT 1 AS foreign_keys");

// The statements are one transaction, in which SQLite would ignore the PRAGMA. A node handles OFF, and an ON after it.
function checkKeys(statements) {
    const settings = statements.map(keysIn).filter((on) => typeof on === "boolean");
    if (settings[0] && (!turnsKeysOn(statements) || settings.includes(false))) {
        throw new Error("PRAGMA foreign_keys = ON applies to the whole text: put it first, and run statements that need OFF separately.");
    }
}
