# Under `quorate run`, RUBYOPT names this script. The gem sqlite3 usually contains its own SQLite, which LD_PRELOAD does not reach.
# So when a program has loaded the gem, the script loads the library into that SQLite as an extension.
# It loads no gem itself, since Bundler must choose the versions. It does not wrap `require`, which Bundler, Bootsnap and Zeitwerk replace.

# The extension stays loaded after its connection is closed. After a failure the program continues: its SQLite then refuses links.
load_library = lambda do
  connection = SQLite3::Database.new(":memory:")
  connection.enable_load_extension(true)
  connection.load_extension(File.join(__dir__, "libquorate-file.so"))
rescue StandardError => e
  $stderr.write("quorate: the gem sqlite3 cannot open links: #{e.message}\n")
ensure
  connection&.close
end

if defined?(SQLite3::Database)
  load_library.call # a -r of the command line comes before RUBYOPT
else
  # The gem's sqlite3.rb requires its other files, and then opens the module SQLite3.
  TracePoint.new(:end) do |trace|
    next unless trace.path.end_with?("/sqlite3.rb") && defined?(SQLite3::Database) && SQLite3.equal?(trace.self)

    trace.disable
    load_library.call
  end.enable
end
