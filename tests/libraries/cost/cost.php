<?php

// Times a whole request's share: PHP builds its connector anew for each.

declare(strict_types=1);

require "$argv[1]/vendor/autoload.php";

$server = ['REQUEST_METHOD' => 'GET', 'REQUEST_URI' => '/', 'HTTP_HOST' => 'ent.example'];
$server += ['HTTP_ACCEPT' => 'text/html', 'HTTP_USER_AGENT' => str_repeat('x', 100)];
$last = null;
$figures = [];
foreach ([100_000 => [null], 5_000 => [true, false]] as $count => $work) {
    $began = hrtime(true);
    for ($nth = 0; $nth < $count; $nth++) {
        clearstatcache();
        $atWork = $work[$nth % count($work)];
        if ((new Preau\Connector())->check('marie', $server, $last, '', $atWork) !== null) {
            exit(1);
        }
    }
    $figures[] = (hrtime(true) - $began) / $count / 1000;
}
vprintf("PHP: %.1f us cached, %.0f us with a call\n", $figures);
