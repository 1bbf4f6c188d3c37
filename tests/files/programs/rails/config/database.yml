development:
  adapter: sqlite3
  database: db/app.sqlite3
  timeout: 15000
