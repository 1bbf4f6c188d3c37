#!/usr/bin/env bash
# count.sh NAME: the shell of SQLite adds to a counter, and to a table of its values. It repeats by itself what is busy.
until [ -f over ]; do
    sqlite3 -bail -cmd '.timeout 60000' app.db "BEGIN IMMEDIATE" "CREATE TABLE IF NOT EXISTS entries(n, writer, filler)" \
        "INSERT INTO entries SELECT count(*) + 1, '$1', randomblob(3000) FROM entries RETURNING n || ' ' || writer" COMMIT || exit
done
