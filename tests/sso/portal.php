<?php

// The ENT's front page. Its users log in by SAML.

require_once __DIR__ . '/hosts.php';

$path = parse_url($_SERVER['REQUEST_URI'], PHP_URL_PATH);
if (str_starts_with($path, '/simplesaml/')) {
    return false;
}
if ($path === '/') {
    require '/usr/share/simplesamlphp/lib/_autoload.php';
    $login = new SimpleSAML\Auth\Simple('educonnect');
    $login->requireAuth(['ReturnTo' => PORTAL . '/']);
    $user = htmlspecialchars($login->getAttributes()['uid'][0]);
    $moodle = MOODLE;
    echo "<!doctype html><p id=portal>$user</p><a href='$moodle/my/'>Moodle</a>";
} elseif ($path === '/goodbye') {
    // No rule names this page, so it needs the seat that a logout keeps.
    echo '<!doctype html><p id=goodbye>You are logged out.</p>';
} else {
    http_response_code(404);
}
