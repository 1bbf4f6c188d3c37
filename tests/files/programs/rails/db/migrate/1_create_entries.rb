class CreateEntries < ActiveRecord::Migration[6.1]
  def change
    create_table(:entries) { |t| t.timestamps }
  end
end
