# count.pl NAME: numbers its entries, with a transaction that reads first.
use strict;
use DBI;

$| = 1;
my $db = DBI->connect("dbi:SQLite:dbname=app.db", "", "", {RaiseError => 1, PrintError => 0, sqlite_use_immediate_transaction => 0});
$db->do("CREATE TABLE IF NOT EXISTS entries(n, writer, filler)");
until (-f "over") {
    my $n = eval {
        $db->begin_work;
        my ($next) = $db->selectrow_array("SELECT ifnull(max(n), 0) + 1 FROM entries");
        $db->do("INSERT INTO entries VALUES (? + 0, ?, randomblob(300))", undef, $next, $ARGV[0]);
        $db->commit;
        $next;
    };
    if ($n) { print "$n $ARGV[0]\n" } elsif ($db->err == 5) { $db->rollback } else { die $@ }
}
