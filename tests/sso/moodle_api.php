<?php

// The names of Moodle that deploy/libraries/php/moodle.php uses.

const CLI_SCRIPT = false;
const NO_MOODLE_COOKIES = false;
const PARAM_RAW = 'raw';

function deeds_file(): string
{
    return sys_get_temp_dir() . '/' . basename((string) $GLOBALS['USER']->id) . '.deeds';
}

function isloggedin(): bool
{
    return is_file(deeds_file());
}

function isguestuser(): bool
{
    return false;
}

function sesskey(): string
{
    return '1';
}

function optional_param(string $name, string $default): string
{
    return $_GET[$name] ?? $default;
}
