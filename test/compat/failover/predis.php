<?php
// predis.php KEY plain|sentinel ADDRESS...; defaults_test.go describes the output.
// Each round has a new client, as each request of a PHP application has. Its first read goes to a replica, if any is listed.
error_reporting(E_ALL & ~E_DEPRECATED);
require '/usr/share/php/Predis/Autoloader.php';
Predis\Autoloader::register();

[, $key, $mode] = $argv;
$addresses = array_map(fn ($a) => "tcp://$a", array_slice($argv, 3));
for (;; usleep(50000)) {
    try {
        $db = $mode === 'plain' ? new Predis\Client($addresses[0]) : new Predis\Client($addresses, ['replication' => 'sentinel', 'service' => 'mymaster']);
        $read = (int) $db->get($key);
        $n = $db->incr($key);
        echo $n > $read ? "ok $n\n" : "wrong: $n after $read\n";
    } catch (Throwable $e) {
        echo 'error ', $e->getMessage(), "\n";
    }
    $db = null;
    gc_collect_cycles(); // closes its connections
}
