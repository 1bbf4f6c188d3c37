<?php
// laravel.php LISTENER COUNT: reads and then increments the counter of app.db in COUNT transactions. LISTENER is a file with code for boot().
require_once 'Illuminate/Database/autoload.php';
require_once 'Illuminate/Events/autoload.php';

$capsule = new Illuminate\Database\Capsule\Manager();
$capsule->addConnection(['driver' => 'sqlite', 'database' => 'app.db', 'options' => [PDO::ATTR_TIMEOUT => 20]]);
$capsule->setEventDispatcher(new Illuminate\Events\Dispatcher($capsule->getContainer()));

new class ($capsule->getContainer(), $argv[1]) {
    public function __construct(private $app, string $listener)
    {
        eval(file_get_contents($listener));
    }
};

$db = $capsule->getConnection();
for ($i = 0; $i < (int) $argv[2]; $i++) {
    $db->transaction(function () use ($db) {
        $n = $db->table('counter')->value('n');
        usleep(2000);
        $db->table('counter')->update(['n' => $n + 1]);
    });
}
