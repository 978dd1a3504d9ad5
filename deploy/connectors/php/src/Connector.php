<?php

declare(strict_types=1);

namespace Preau;

use Closure;
use CurlHandle;
use InvalidArgumentException;
use RuntimeException;
use stdClass;
use Throwable;

/**
 * Client of the gates' session API, and the guard that sends waiting users to their page.
 *
 * @phpstan-type Answer array{admitted: bool, state: string, ask_in_s: int, left_s: ?int,
 *     ahead: ?int, wait_p50_s: ?int, wait_p90_s: ?int, wait_url: string, reason: string,
 *     token: string}
 * @phpstan-type Refusal array{status: int, headers: array<string, string>, body: string}
 */
final class Connector
{
    /** Most users that a gate takes in one Touch call. */
    private const TOUCH_BATCH = 1000;
    /** How long calls fail at once after no gate has answered. */
    private const PAUSE_MS = 2000;
    private const UNAVAILABLE_RETRY_S = 5;
    private const UNAVAILABLE_TEXT =
        "Le portail est momentanément indisponible. Réessayez dans quelques instants.\n"
        . "The portal is unavailable for the moment. Please try again shortly.\n";
    private const WAITING_TEXT =
        "Le portail est complet. Rechargez la page pour voir votre place.\n"
        . "The portal is full. Reload the page to see your place.\n";

    /** @var list<string> */
    private readonly array $gates;
    /** The only holder of the secret, which therefore shows in no dump or stack trace. */
    private readonly CurlHandle $curl;
    private readonly Closure $log;
    private readonly string $stateFile;
    /** @var array{?int, int} The gate that answered last, and the end of the pause or 0. */
    private array $state = [null, 0];

    /**
     * @param list<string> $gates Addresses of the gates' session API.
     * @param string $secretFile File with the session API's secret.
     * @param string $whenUnavailable What happens when no gate answers: `admit` or `refuse`.
     * @param ?string $caFile PEM certificates to trust instead of the system's.
     * @param int $connectTimeoutMs Time to connect to one gate.
     * @param int $timeoutMs Time for a whole call to one gate.
     * @param ?string $stateDir Where requests share the current gate and the pause.
     * @param ?callable(string): mixed $log Receives failures. Default: `error_log`.
     * @throws InvalidArgumentException
     */
    public function __construct(
        array $gates,
        string $secretFile,
        private readonly string $whenUnavailable,
        ?string $caFile = null,
        int $connectTimeoutMs = 1000,
        private readonly int $timeoutMs = 5000,
        ?string $stateDir = null,
        ?callable $log = null,
    ) {
        if ($gates === []) {
            throw self::badOption('gates', $gates, "give at least one gate's address");
        }
        $this->gates = array_map(self::gateAddress(...), array_values($gates));
        if (!in_array($whenUnavailable, ['admit', 'refuse'], true)) {
            $cure = 'choose "admit" or "refuse"';
            throw self::badOption('whenUnavailable', $whenUnavailable, $cure);
        }
        foreach (compact('connectTimeoutMs', 'timeoutMs') as $field => $value) {
            if ($value < 1 || $value > 60_000) {
                throw self::badOption($field, $value, 'give 1 to 60000 milliseconds');
            }
        }
        $secret = trim(self::readOption('secretFile', $secretFile));
        if (!preg_match('/^[ -~]+$/D', $secret)) {
            $cure = 'put the secret in it, as one line of ASCII';
            throw self::badOption('secretFile', $secretFile, $cure);
        }
        if ($stateDir !== null && !(is_dir($stateDir) && is_writable($stateDir))) {
            throw self::badOption('stateDir', $stateDir, 'name a directory that PHP can write to');
        }
        $name = hash('sha256', serialize([$this->gates, $secretFile, $caFile, self::account()]));
        $this->stateFile = ($stateDir ?? sys_get_temp_dir()) . "/preau-$name";
        $this->log = ($log ?? 'error_log')(...);

        // libcurl repeats a request by itself if a keep-alive connection turns out to be stale.
        $this->curl = curl_init() ?: throw new RuntimeException('preau: cURL failed to start');
        curl_setopt_array($this->curl, [
            CURLOPT_HTTPHEADER => [
                'Content-Type: application/json',
                "Authorization: Bearer $secret",
                'Expect:',
            ],
            CURLOPT_HTTP_VERSION => CURL_HTTP_VERSION_1_1,
            CURLOPT_RETURNTRANSFER => true,
            CURLOPT_CONNECTTIMEOUT_MS => $connectTimeoutMs,
            CURLOPT_TIMEOUT_MS => $timeoutMs,
            CURLOPT_NOSIGNAL => true,
            // An `http_proxy` in the environment must not see the secret.
            CURLOPT_PROXY => '',
        ]);
        if ($caFile !== null && $caFile !== '') {
            if (!str_contains(self::readOption('caFile', $caFile), '-BEGIN CERTIFICATE-')) {
                throw self::badOption('caFile', $caFile, 'name a file with PEM certificates');
            }
            curl_setopt($this->curl, CURLOPT_CAINFO, $caFile);
            // PHP can't unset the system's CA directory. A path that is no directory replaces it.
            curl_setopt($this->curl, CURLOPT_CAPATH, $caFile);
        }
    }

    /**
     * Returns if the current request may pass. Otherwise sends the response and exits.
     *
     * Call it before any output, and after `session_start()` if the portal has sessions.
     *
     * @param callable(): (string|int|null) $user Returns the user's id; without one, all passes.
     * @param ?callable(): ?string $userClass Returns the name of the user's class.
     */
    public function guard(callable $user, ?callable $userClass = null): void
    {
        $id = $user();
        if ($id === null || $id === '') {
            return;
        }
        $last = $_SESSION['preau'] ?? null;
        $refusal = $this->check($id, $_SERVER, $last, $userClass ? $userClass() ?? '' : '');
        if (isset($_SESSION)) {
            $_SESSION['preau'] = $last;
        }
        if ($refusal === null) {
            return;
        }
        foreach ($refusal['headers'] as $name => $value) {
            header("$name: $value", true, $refusal['status']);
        }
        exit($refusal['body']);
    }

    /**
     * Decides like `guard`, for frameworks that have their own sessions and responses.
     *
     * @param array<string, mixed> $server The request, in the form of `$_SERVER`.
     * @param mixed $last The last answer: null at first. Keep what it becomes in the session.
     * @return ?Refusal The response to send, or null if the request passes.
     */
    public function check(
        string|int $user,
        array $server,
        mixed &$last,
        string $userClass = '',
    ): ?array {
        $key = self::userKey($user);
        $known = is_array($last) && ($last['key'] ?? null) === $key;
        $wasIn = $known && $last['admitted'];
        // Only an admission is reused: a user who comes back from the waiting page may be in now.
        if ($wasIn && self::nowMs() < $last['untilMs']) {
            return null;
        }
        $submission = !in_array($server['REQUEST_METHOD'] ?? '', ['GET', 'HEAD', 'OPTIONS'], true);
        $returnPath = $server['REQUEST_URI'] ?? '/';
        try {
            $answer = $this->acquire($user, $userClass, $returnPath, $known ? $last['token'] : '');
        } catch (RuntimeException) {
            $retry = ['Retry-After' => (string) self::UNAVAILABLE_RETRY_S];
            return $submission || $wasIn || $this->whenUnavailable === 'admit'
                ? null
                : self::refusal(503, $retry, self::UNAVAILABLE_TEXT);
        }
        $last = [
            'key' => $key,
            'token' => $answer['token'],
            'admitted' => $answer['admitted'],
            'untilMs' => self::nowMs() + $answer['ask_in_s'] * 1000,
        ];
        if ($answer['admitted'] || $submission) {
            return null;
        }
        $retry = ['Retry-After' => (string) max(1, $answer['ask_in_s'])];
        return $answer['wait_url'] !== '' && self::isPage($server)
            ? self::refusal(303, ['Location' => $answer['wait_url']], '')
            : self::refusal(429, $retry, self::WAITING_TEXT);
    }

    /** Forgets the last answer in `$_SESSION` and releases the user. Never throws. */
    public function logout(string|int|null $user): bool
    {
        unset($_SESSION['preau']);
        return $this->release($user);
    }

    /**
     * Lets a user in, or gives them a place in the queue.
     *
     * @return Answer The gate's `AcquireResponse`.
     * @throws RuntimeException If no gate answers.
     */
    public function acquire(
        string|int $user,
        string $userClass = '',
        string $returnPath = '/',
        string $token = '',
    ): array {
        $request = [
            'user' => self::userKey($user),
            'class' => $userClass,
            'return_path' => $returnPath,
            'token' => $token,
        ];
        return (array) $this->call('Acquire', $request, self::isAnswer(...));
    }

    /**
     * Keeps active users' sessions from becoming idle.
     *
     * @param iterable<string|int> $users
     * @return array<string|int, int> Seconds left of the sessions that end soon or have ended.
     * @throws RuntimeException If no gate answers.
     */
    public function touch(iterable $users): array
    {
        $ids = $left = [];
        foreach ($users as $id) {
            $ids[self::userKey($id)] = $id;
        }
        foreach (array_chunk(array_keys($ids), self::TOUCH_BATCH) as $batch) {
            $answer = $this->call('Touch', ['users' => $batch], self::isTouchAnswer(...));
            foreach ($answer->ending as $ending) {
                if (isset($ids[$ending->user])) {
                    $left[$ids[$ending->user]] = $ending->left_s;
                }
            }
        }
        return $left;
    }

    /** Ends a user's session or place, and returns whether a gate confirmed it. Never throws. */
    public function release(string|int|null $user): bool
    {
        try {
            $this->call('Release', ['user' => self::userKey($user ?? '')], fn () => true);
            return true;
        } catch (Throwable) {
            return false;
        }
    }

    /**
     * Tries each gate once, starting with the one that answered last.
     *
     * @param array<string, mixed> $request
     * @param callable(stdClass): bool $isReadable
     */
    private function call(string $method, array $request, callable $isReadable): stdClass
    {
        $count = count($this->gates);
        $probeMs = $count * $this->timeoutMs;
        [$first, $pausedUntil] = $this->loadState();
        $first ??= random_int(0, $count - 1);
        if ($pausedUntil !== 0) {
            $pauseMs = $pausedUntil - self::nowMs();
            // A longer pause than any that this class sets means that the clock was set back.
            if ($pauseMs > 0 && $pauseMs <= max($probeMs, self::PAUSE_MS)) {
                throw new RuntimeException('no gate answers');
            }
            // Only this call probes the gates, so that one page pays the timeouts and not all.
            $this->saveState($first, self::nowMs() + $probeMs);
        }
        // The return path comes from the user, who may send any bytes.
        $body = json_encode($request, JSON_INVALID_UTF8_SUBSTITUTE | JSON_UNESCAPED_SLASHES);
        $invalid = false;
        for ($tried = 0; $tried < $count; $tried++) {
            $index = ($first + $tried) % $count;
            $url = "{$this->gates[$index]}/preau.v1.SessionService/$method";
            curl_setopt_array($this->curl, [CURLOPT_URL => $url, CURLOPT_POSTFIELDS => $body]);
            $text = curl_exec($this->curl);
            $problem = curl_error($this->curl);
            if (is_string($text)) {
                $status = curl_getinfo($this->curl, CURLINFO_RESPONSE_CODE);
                $answer = json_decode($text);
                if ($status === 200 && $answer instanceof stdClass && $isReadable($answer)) {
                    $this->saveState($index, 0);
                    return $answer;
                }
                $invalid = $invalid || $status === 400;
                $message = is_string($answer->message ?? null) ? $answer->message : null;
                $problem = "HTTP $status: " . ($message ?? 'unreadable answer');
            }
            $problem = preg_replace('/[\x00-\x1f\x7f]/', ' ', substr($problem, 0, 300));
            ($this->log)("preau: $url failed: $problem");
        }
        // One user's invalid request must not cut off all other users.
        $this->saveState($first, $invalid ? 0 : self::nowMs() + self::PAUSE_MS);
        // An unknown class is no outage, in which the user might pass the queue.
        if ($invalid && ($request['class'] ?? '') !== '') {
            return $this->call($method, ['class' => ''] + $request, $isReadable);
        }
        throw new RuntimeException('no gate answers');
    }

    /**
     * Reads what earlier requests have learnt about the gates: PHP keeps no memory between them.
     *
     * @return array{?int, int}
     */
    private function loadState(): array
    {
        clearstatcache(true, $this->stateFile);
        $owner = is_file($this->stateFile) ? @fileowner($this->stateFile) : false;
        // In a shared temporary directory, another account could plant a pause.
        $trusted = $owner !== false && $owner === (self::account() ?? $owner);
        $text = $trusted ? (string) @file_get_contents($this->stateFile) : '';
        if (preg_match('/^(\d{1,4}) (\d{1,15})$/D', $text, $found)) {
            $this->state = [(int) $found[1], (int) $found[2]];
        }
        return $this->state;
    }

    private function saveState(int $gate, int $pausedUntil): void
    {
        if ($this->state === [$gate, $pausedUntil]) {
            return;
        }
        $this->state = [$gate, $pausedUntil];
        // A rename is atomic for readers, and follows no symbolic link.
        $draft = @tempnam(dirname($this->stateFile), 'preau-');
        $written = $draft !== false && @file_put_contents($draft, "$gate $pausedUntil");
        if (!($written && @rename($draft, $this->stateFile))) {
            ($this->log)("preau: can't write {$this->stateFile}; set the option stateDir");
            if ($draft !== false) {
                @unlink($draft);
            }
        }
    }

    private static function account(): ?int
    {
        return function_exists('posix_geteuid') ? posix_geteuid() : null;
    }

    private static function nowMs(): int
    {
        return (int) (microtime(true) * 1000);
    }

    private static function userKey(string|int $id): string
    {
        if ($id === '') {
            throw new InvalidArgumentException('preau: a user id must not be empty');
        }
        return hash('sha256', (string) $id);
    }

    /** @param array<string, mixed> $server */
    private static function isPage(array $server): bool
    {
        // Browsers send Sec-Fetch-Mode over HTTPS only.
        $navigates = isset($server['HTTP_SEC_FETCH_MODE'])
            ? $server['HTTP_SEC_FETCH_MODE'] === 'navigate'
            : str_contains($server['HTTP_ACCEPT'] ?? '', 'text/html');
        return $navigates && $server['REQUEST_METHOD'] !== 'OPTIONS';
    }

    /**
     * @param array<string, string> $headers
     * @return Refusal
     */
    private static function refusal(int $status, array $headers, string $body): array
    {
        $headers += ['Cache-Control' => 'no-store', 'Content-Type' => 'text/plain; charset=utf-8'];
        return ['status' => $status, 'headers' => $headers, 'body' => $body];
    }

    private static function isAnswer(stdClass $answer): bool
    {
        return is_bool($answer->admitted ?? null)
            && is_int($answer->ask_in_s ?? null)
            && is_string($answer->token ?? null)
            && is_string($answer->wait_url ?? null)
            && preg_match('/^[!-~]*$/D', $answer->wait_url) === 1;
    }

    private static function isTouchAnswer(stdClass $answer): bool
    {
        $isEnding = fn ($one) => is_string($one->user ?? null) && is_int($one->left_s ?? null);
        return is_array($answer->ending ?? null)
            && array_filter($answer->ending, $isEnding) === $answer->ending;
    }

    private static function gateAddress(mixed $gate): string
    {
        $address = is_string($gate) ? rtrim(trim($gate), '/') : '';
        if (!preg_match('~^https?://[^\s@?#/][^\s@?#]*$~D', $address) || !parse_url($address)) {
            $cure = 'write each address as http://HOST:PORT or https://HOST:PORT';
            throw self::badOption('gates', $gate, $cure);
        }
        return $address;
    }

    private static function readOption(string $field, string $path): string
    {
        $text = is_file($path) && is_readable($path) ? file_get_contents($path) : false;
        if ($text === false) {
            throw self::badOption($field, $path, 'name a file that the portal can read');
        }
        return $text;
    }

    private static function badOption(
        string $field,
        mixed $value,
        string $cure,
    ): InvalidArgumentException {
        $json = (string) json_encode($value, JSON_UNESCAPED_SLASHES | JSON_UNESCAPED_UNICODE);
        $shown = preg_replace('~//.*@~', '//***@', $json);
        return new InvalidArgumentException("preau: option $field is $shown; $cure");
    }
}
