<?php

// Example portal in plain PHP. Its login trusts any name.

declare(strict_types=1);

const EXEMPT = ['/health', '/login', '/logout', '/touch', '/expire'];

$path = explode('?', $_SERVER['REQUEST_URI'])[0];
if ($path === '/login' || isset($_COOKIE[session_name()])) {
    session_start();
}

// Lets a test see a guard that comes after the output.
if ($path === '/late') {
    echo '<h1>Portal</h1>';
    flush();
}

require __DIR__ . '/vendor/autoload.php';

$preau = new Preau\Connector(whenUnavailable: (string) getenv('PREAU_WHEN_UNAVAILABLE'));
$user = $_SESSION['user'] ?? null;
$preau->guard(
    user: fn () => in_array($path, EXEMPT, true) ? null : $user,
    userClass: fn () => str_starts_with($user, 'prof-') ? 'teachers' : null,
    atWork: fn () => ['/quiz' => true, '/marks' => false][$path] ?? null,
    startsWork: $path === '/quiz' && isset($_GET['start']),
);

if ($path === '/logout' && $user !== null) {
    $preau->logout($user);
    session_destroy();
}

header('Content-Type: text/plain; charset=utf-8');
switch ($path) {
    case '/health':
    case '/logout':
        break;
    case '/login':
        session_regenerate_id(true);
        $_SESSION['user'] = $_GET['user'];
        break;
    case '/':
    case '/course':
    case '/quiz':
    case '/marks':
        echo 'page of ', $user ?? 'nobody';
        break;
    case '/session':
        echo implode(',', array_keys($_SESSION));
        break;
    case '/save':
        readfile('php://input');
        break;
    case '/touch':
        // `$_GET` keeps only the last of several `user` parameters.
        preg_match_all('/(?:^|&)user=([^&]*)/', $_SERVER['QUERY_STRING'], $found);
        try {
            $ending = $preau->touch(array_map('urldecode', $found[1]));
            header('Content-Type: application/json');
            echo json_encode($ending, JSON_FORCE_OBJECT);
        } catch (RuntimeException) {
            http_response_code(503);
        }
        break;
    case '/expire':
        $preau->release($_GET['user']);
        break;
    default:
        http_response_code(404);
}
