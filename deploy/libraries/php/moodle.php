<?php

// Connects Moodle 4 to Préau. Require this file at the very end of Moodle's config.php.

// ANCHOR: connect
if (defined('ABORT_AFTER_CONFIG') || CLI_SCRIPT || NO_MOODLE_COOKIES) {
    return;
}
(function (?string $script, object $user, object $db): void {
    $isPoll = fn ($call) => is_array($call) && match ($call['methodname'] ?? '') {
        // Without `timefrom`, the user opens a conversation or scrolls through it.
        'core_message_get_conversation_messages' => !empty($call['args']['timefrom']),
        'core_message_mark_all_conversation_messages_as_read', 'core_get_user_dates',
        'core_session_time_remaining', 'core_session_touch', 'mod_bigbluebuttonbn_meeting_info',
        'core_backup_get_async_backup_progress', 'core_backup_get_copy_progress' => true,
        default => false,
    };
    $arePolls = fn ($calls) => is_array($calls) && array_filter($calls, $isPoll) === $calls;
    // A forgotten tab must neither keep its session alive nor queue again.
    $isBackground = match ($script) {
        // Moodle runs the calls in the body, whatever `info` in the query says.
        '/lib/ajax/service.php' => $arePolls(json_decode(file_get_contents('php://input'), true)),
        '/mod/chat/chat_ajax.php' => optional_param('action', '', PARAM_RAW) === 'update',
        '/pluginfile.php' => preg_match('~^/\d+/(user|group)/icon/~', get_file_argument()),
        '/mod/wiki/lock.php', '/report/loglive/loglive_ajax.php' => true,
        default => false,
    };
    if ($isBackground || !isloggedin() || isguestuser()) {
        return;
    }
    require_once '/usr/local/share/preau/Connector.php';
    $preau = new Preau\Connector(
        gates: ['http://127.0.0.1:8090'],
        secretFile: '/etc/preau/moodle.secret', // PHP's account must be able to read it
    );
    // It may be open in another tab, or on another device.
    $hasOpenQuiz = fn () => $db->record_exists_select(
        'quiz_attempts',
        "userid = ? AND state = 'inprogress' AND timemodified > ?",
        [$user->id, time() - 7200],
    );
    $hasOtherDevice = fn () => $db->count_records('sessions', ['userid' => $user->id]) > 1;
    if ($script !== '/login/logout.php') {
        $preau->guard(
            user: fn () => $user->id,
            atWork: fn () => match ($script) {
                '/mod/quiz/startattempt.php', '/mod/quiz/attempt.php', '/mod/quiz/summary.php',
                '/mod/quiz/autosave.ajax.php', '/mod/quiz/processattempt.php' => true,
                '/mod/quiz/review.php', '/mod/quiz/view.php' => $hasOpenQuiz() ? null : false,
                default => null,
            },
            startsWork: $script === '/mod/quiz/startattempt.php',
        );
    } elseif (optional_param('sesskey', '', PARAM_RAW) === sesskey()) {
        if (!$hasOtherDevice() || !$hasOpenQuiz()) {
            $preau->logout($user->id);
        }
    }
})($SCRIPT, $USER, $DB);
// ANCHOR_END: connect
