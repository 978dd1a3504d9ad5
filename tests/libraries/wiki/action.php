<?php

// DokuWiki plugin that guards logged-in users. It belongs in `lib/plugins/preau/`.
// DokuWiki dictates the class's name.
// phpcs:disable PSR1.Classes.ClassDeclaration, Squiz.Classes.ValidClassName

// ANCHOR: connect
class action_plugin_preau extends dokuwiki\Extension\ActionPlugin
{
    public function register(Doku_Event_Handler $controller)
    {
        // Only doku.php fires this event, so the task runner, Ajax calls and media don't count.
        $controller->register_hook('DOKUWIKI_STARTED', 'BEFORE', $this, 'guard');
    }

    public function guard()
    {
        global $ACT, $INPUT;
        $preau = require __DIR__ . '/connector.php'; // returns a Preau\Connector
        $user = $INPUT->server->str('REMOTE_USER');
        // The login's form has a user already, and only leads to a redirect.
        if (act_clean($ACT) === 'login' && $INPUT->server->str('REQUEST_METHOD') === 'POST') {
            return;
        }
        // Without the right token, DokuWiki shows the page and keeps the user logged in.
        $leaves = act_clean($ACT) === 'logout' && $INPUT->str('sectok') === getSecurityToken();
        $leaves ? $preau->logout($user) : $preau->guard(fn () => $user);
    }
}
// ANCHOR_END: connect
