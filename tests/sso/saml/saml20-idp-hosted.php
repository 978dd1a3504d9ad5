<?php

$metadata[IDP] = [
    'host' => '__DEFAULT__',
    'auth' => 'pupils',
    'privatekey' => 'tls.key',
    'certificate' => 'tls.pem',
];
