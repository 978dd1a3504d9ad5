<?php

// A stand-in for Moodle, with its paths: a login by CAS, a quiz, and a logout from all hosts.

require_once __DIR__ . '/hosts.php';

$redirect = function (string $address, array $query = []): never {
    header('Location: ' . rtrim("$address?" . http_build_query($query), '?'), true, 303);
    exit;
};

// Returns the user of a ticket. Like Moodle's, the call goes through the gates without a cookie.
$validate = function (array $query): string {
    $call = curl_init(CAS . '/cas/serviceValidate?' . http_build_query($query));
    curl_setopt_array($call, [
        CURLOPT_RESOLVE => ['cas.ent.localhost:' . getenv('ENT_PORT') . ':127.0.0.1'],
        CURLOPT_PROXY => '',
        CURLOPT_CAINFO => getenv('SSO_DIR') . '/tls.pem',
        CURLOPT_RETURNTRANSFER => true,
        CURLOPT_TIMEOUT => 20,
    ]);
    $answer = curl_exec($call) ?: curl_error($call);
    if (!preg_match('~<cas:user>(\w+)</cas:user>~', $answer, $found)) {
        throw new RuntimeException("the ticket's validation failed: $answer");
    }
    return $found[1];
};

session_start(['name' => 'MoodleSession', 'cookie_secure' => true]);
$path = parse_url($_SERVER['REQUEST_URI'], PHP_URL_PATH);
if ($path === '/login/index.php') {
    $service = ['service' => MOODLE . $path];
    if (!isset($_GET['ticket'])) {
        $redirect(CAS . '/cas/login', $service);
    }
    $_SESSION['user'] = $validate($service + ['ticket' => $_GET['ticket']]);
    $redirect('/my/');
}
if ($path === '/login/logout.php') {
    // Moodle sends only its own users on to the CAS server.
    if (!isset($_SESSION['user'])) {
        $redirect('/');
    }
    session_destroy();
    $query = http_build_query(['AuthId' => 'educonnect', 'ReturnTo' => PORTAL . '/goodbye']);
    $next = PORTAL . "/simplesaml/module.php/core/as_logout.php?$query";
    $redirect(CAS . '/cas/logout', ['service' => $next]);
}

$user = $_SESSION['user'] ?? $redirect('/login/index.php');
$file = getenv('SSO_DIR') . "/moodle/$user.answers";
if ($path === '/mod/quiz/processattempt.php') {
    file_put_contents($file, "{$_POST['answer']}\n", FILE_APPEND);
    $redirect(isset($_POST['finish']) ? '/mod/quiz/review.php' : '/mod/quiz/attempt.php');
}
$answers = is_file($file) ? file($file, FILE_IGNORE_NEW_LINES) : [];
$page = count($answers) + 1;
$body = match ($path) {
    '/my/' => "<p id=moodle>$user</p><a href=/mod/quiz/attempt.php>Quiz</a>",
    '/mod/quiz/attempt.php' => "<form method=post action=processattempt.php id=page-$page>"
        . '<input name=answer><button name=next>Next</button><button name=finish>Finish</button>'
        . '</form>',
    '/mod/quiz/review.php' => '<p id=review>' . htmlspecialchars(implode(',', $answers)) . '</p>',
    default => null,
};
http_response_code($body === null ? 404 : 200);
echo "<!doctype html><link rel=icon href=data:,>$body<p><a href='/login/logout.php?sesskey=1'>Log out</a></p>";
