<?php
// count.php NAME: numbers its entries, with a connection for each as on a web server, and with a function of its own.
while (!file_exists("over")) {
    $db = new PDO("sqlite:app.db", options: [PDO::ATTR_ERRMODE => PDO::ERRMODE_EXCEPTION]);
    $db->query("PRAGMA journal_mode = WAL")->fetchColumn() === "wal" or throw new Exception("no WAL");
    $db->sqliteCreateFunction("writer", fn() => $argv[1], 0);
    try {
        $db->exec("CREATE TABLE IF NOT EXISTS entries(n, writer, filler)");
        $db->beginTransaction();
        $n = $db->query("SELECT ifnull(max(n), 0) + 1 FROM entries")->fetchColumn();
        $db->exec("INSERT INTO entries VALUES ($n, writer(), randomblob(300))");
        $db->commit();
        echo "$n $argv[1]\n";
    } catch (PDOException $e) {
        $e->errorInfo[1] == 5 or throw $e;
    }
    $db = null;
}
