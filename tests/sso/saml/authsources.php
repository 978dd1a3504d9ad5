<?php

$config = [
    'pupils' => [
        'exampleauth:UserPass',
        'rtyler:rtyler' => ['uid' => ['rtyler']],
        'msmith:msmith' => ['uid' => ['msmith']],
    ],
    'educonnect' => ['saml:SP', 'entityID' => PORTAL, 'idp' => IDP],
];
