# count.rb migrate, count.rb NAME: ActiveRecord numbers its entries, with savepoints.
require "logger"
require "active_record"

$stdout.sync = true
ActiveRecord::Base.establish_connection(adapter: "sqlite3", database: "app.db", timeout: 5000)
raise "no WAL" unless ActiveRecord::Base.connection.select_value("PRAGMA journal_mode = WAL") == "wal"

class Entry < ActiveRecord::Base; end

if ARGV[0] == "migrate"
  ActiveRecord::Schema.define(version: 1) do
    create_table(:entries) { |t| t.string :n; t.string :author; t.text :unused; t.timestamps }
    change_column :entries, :n, :integer
    rename_column :entries, :author, :writer
    remove_column :entries, :unused
    add_index :entries, :n
  end
  exit
end

until File.exist?("over")
  begin
    entry = Entry.transaction do
      Entry.transaction(requires_new: true) { Entry.create!(n: -1); raise ActiveRecord::Rollback }
      Entry.create!(n: Entry.maximum(:n).to_i + 1, writer: ARGV[0])
    end
    puts "#{entry.n} #{entry.writer}"
  rescue ActiveRecord::StatementInvalid => e
    raise unless e.cause.is_a?(SQLite3::BusyException)
  end
end
