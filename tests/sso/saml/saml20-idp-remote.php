<?php

$metadata[IDP] = [
    'SingleSignOnService' => IDP . '/simplesaml/saml2/idp/SSOService.php',
    'SingleLogoutService' => IDP . '/simplesaml/saml2/idp/SingleLogoutService.php',
    'certificate' => 'tls.pem',
];
