<?php

// SimpleSAMLphp's settings, for both the identity provider and the portal.

require_once __DIR__ . '/../hosts.php';

$isProvider = getenv('SSO_SERVER') === 'idp';
$origin = $isProvider ? IDP : PORTAL;
$config = [
    'baseurlpath' => "$origin/simplesaml/",
    'application' => ['baseURL' => $origin],
    'certdir' => getenv('SSO_DIR'),
    'tempdir' => getenv('SSO_DIR') . '/' . getenv('SSO_SERVER'),
    'metadatadir' => __DIR__,
    'secretsalt' => 'a salt for tests',
    'timezone' => 'UTC',
    'admin.checkforupdates' => false,
    'errorreporting' => false,
    'logging.handler' => 'errorlog',
    'logging.level' => SimpleSAML\Logger::ERR,
    'enable.saml20-idp' => $isProvider,
    'module.enable' => ['exampleauth' => $isProvider],
    'trusted.url.domains' => [],
    'session.cookie.secure' => true,
    'session.cookie.samesite' => 'None',
    'session.phpsession.cookiename' => 'SimpleSAML',
];
