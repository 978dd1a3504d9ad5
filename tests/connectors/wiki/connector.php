<?php

// ANCHOR: connect
require_once __DIR__ . '/vendor/autoload.php';

return new Preau\Connector(
    gates: explode(',', (string) getenv('PREAU_GATES')),
    secretFile: (string) getenv('PREAU_SECRET_FILE'),
    caFile: getenv('PREAU_CA_FILE') ?: null,
    whenUnavailable: (string) getenv('PREAU_WHEN_UNAVAILABLE'),
);
// ANCHOR_END: connect
