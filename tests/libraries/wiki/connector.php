<?php

// ANCHOR: connect
require_once __DIR__ . '/vendor/autoload.php';

return new Preau\Connector(whenUnavailable: (string) getenv('PREAU_WHEN_UNAVAILABLE'));
// ANCHOR_END: connect
