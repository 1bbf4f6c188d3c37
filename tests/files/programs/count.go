// count NAME: numbers its entries, with transactions that begin as writers.
package main

import (
	"database/sql"
	"fmt"
	"log"
	"os"

	"github.com/mattn/go-sqlite3"
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	db, err := sql.Open("sqlite3", "app.db?_busy_timeout=15000&_txlock=immediate")
	check(err)
	for {
		if _, err := os.Stat("over"); err == nil {
			return
		}
		tx, err := db.Begin()
		if failure, ok := err.(sqlite3.Error); ok && failure.Code == sqlite3.ErrBusy {
			continue
		}
		check(err)
		var n int
		check(tx.QueryRow("SELECT ifnull(max(n), 0) + 1 FROM entries").Scan(&n))
		_, err = tx.Exec("INSERT INTO entries VALUES (?, ?)", n, os.Args[1])
		check(err)
		check(tx.Commit())
		fmt.Println(n, os.Args[1])
	}
}
