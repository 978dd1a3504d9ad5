<?php

$service = PORTAL . '/simplesaml/module.php/saml/sp';
$metadata[PORTAL] = [
    'AssertionConsumerService' => "$service/saml2-acs.php/educonnect",
    'SingleLogoutService' => "$service/saml2-logout.php/educonnect",
];
