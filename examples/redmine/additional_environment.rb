# Redmine reads this file at its start, as config/additional_environment.rb.
require "active_record/connection_adapters/sqlite3_adapter"

# A transaction takes the write lock when it begins, as in Rails 8. One that reads first cannot wait for the lock:
# it fails with "database is locked", whatever the busy timeout.
ActiveRecord::ConnectionAdapters::SQLite3Adapter.prepend(Module.new do
  def begin_db_transaction
    execute("BEGIN IMMEDIATE", "TRANSACTION")
  end
end)

# Each request checks out a connection. It then asks the cluster once for the newest commit, and not again before each
# query. So a request sees all that was committed before it began, and later commits of others within a second.
ActiveRecord::ConnectionAdapters::SQLite3Adapter.set_callback(:checkout, :after) do
  ["quorate_max_age = 0", "schema_version", "quorate_max_age = 1000"].each { |pragma| execute("PRAGMA #{pragma}", "SCHEMA") }
end
