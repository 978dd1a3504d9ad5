<?php

// A stand-in for Moodle that writes down what each pupil has done. With `$CONNECTOR`, it runs that
// copy of the shipped lines. The header `X-Pupil` stands for Moodle's own cookie.

require __DIR__ . '/moodle_api.php';

$SCRIPT = parse_url($_SERVER['REQUEST_URI'], PHP_URL_PATH);
$USER = (object) ['id' => $_SERVER['HTTP_X_PUPIL'] ?? 0];
$DB = new class {
    /** Answers the two questions of those lines. */
    public function __call(string $name, array $arguments): int|bool
    {
        $deeds = (string) file_get_contents(deeds_file());
        return match ($arguments[0]) {
            'quiz_attempts' => str_contains($deeds, 'start') && !str_contains($deeds, 'answers'),
            'sessions' => substr_count($deeds, 'login') - substr_count($deeds, 'logout'),
        };
    }
};
if (getenv('CONNECTOR')) {
    require getenv('CONNECTOR');
}
$deed = match ($SCRIPT) {
    '/login/index.php' => 'login',
    '/mod/quiz/startattempt.php' => 'start',
    '/mod/quiz/processattempt.php' => 'answers',
    '/login/logout.php' => 'logout',
    default => null,
};
if ($deed !== null) {
    file_put_contents(deeds_file(), "$deed ", FILE_APPEND);
}
