<?php

declare(strict_types=1);

namespace Preau;

use Closure;
use CurlHandle;
use InvalidArgumentException;
use RuntimeException;
use Throwable;

/**
 * Client of the gates' session API, and the guard that asks it about each request.
 *
 * @phpstan-type Answer array{admitted: bool, state: string, ask_in_s: int, left_s: ?int,
 *     ahead: ?int, wait_p50_s: ?int, wait_p90_s: ?int, wait_url: string, reason: string,
 *     token: string, may_submit?: bool}
 * @phpstan-type Refusal array{status: int, headers: array<string, string>, body: string}
 */
final class Connector
{
    /** Most users that a gate takes in one Touch call. */
    private const TOUCH_BATCH = 1000;
    /** How long calls fail at once after no gate has answered, in seconds. */
    private const PAUSE_S = 2;
    /** A timeout that fires this much too late shows that the process was stalled. */
    private const STALL_MS = 250;
    /** Requests without any user after which the guard suspects its `user` callback. */
    private const ANONYMOUS_REQUESTS = 20;
    /** Longest form of the waiting page. */
    private const MAX_BODY_BYTES = 16_384;
    /** Time for the answer to a probe, beyond the time to connect. */
    private const PROBE_MS = 1000;
    /** The gates' own limit. */
    private const MAX_CALL_BYTES = 512 << 10;
    /** Code of the exception if a gate runs, but one call has failed. That is no outage. */
    private const REFUSED = 1;
    /** Code of the exception if no gate takes a call, because of its size or its content. */
    private const INVALID_CALL = 2;
    /** What `preau gate attach` reads. Under CGI and PHP-FPM, other variables are the request's. */
    private const FOR_ATTACH =
        '/^(PREAU_\w+|PATH|HOME|TMPDIR|XDG_STATE_HOME|STATE_DIRECTORY|SSL_CERT_(FILE|DIR))$/D';
    private const NAMES_OF_GATE =
        ['PREAU_NODES', 'PREAU_POOL', 'PREAU_REGION', 'PREAU_CLUSTER', 'PREAU_GATE_CONFIG'];
    private const PASS = ['passes' => true, 'headers' => []];
    private const UNAVAILABLE = [
        'passes' => false,
        'status' => 503,
        'headers' => [
            'retry-after: 5',
            'cache-control: no-store',
            'content-type: text/plain; charset=utf-8',
        ],
        'body' => "Le portail est momentanément indisponible. Réessayez dans quelques instants.\n"
            . "The portal is unavailable for the moment. Please try again shortly.\n",
    ];
    private const INVALID = [
        'passes' => false,
        'status' => 400,
        'headers' => ['cache-control: no-store', 'content-type: text/plain; charset=utf-8'],
        'body' => "Cette requête est trop longue ou incorrecte.\n"
            . "This request is too long or invalid.\n",
    ];
    /** In ASCII, since the portal has chosen the page's encoding. */
    private const LATE_REDIRECT = <<<'END'
        <p lang="fr">Le portail est complet. <a href="{url}">Voir votre place</a></p>
        <p lang="en">The portal is full. <a href="{url}">See your place</a></p>
        <meta http-equiv="refresh" content="0; url={url}">
        END;

    /** @var list<string> */
    private readonly array $gates;
    private readonly bool $isLocal;
    private readonly int $account;
    private bool $isLoaded = false;
    private readonly string $caFile;
    /** In a closure, the secret shows in no stack trace. */
    private Closure $secret;
    private ?CurlHandle $curl = null;
    private readonly Closure $log;
    private readonly string $stateFile;
    /** @var array<string, mixed> What earlier requests have learnt: PHP keeps no memory. */
    private array $state = ['gate' => null, 'paused' => 0, 'offset' => 0, 'anonymous' => 0];

    /**
     * @param ?list<string> $gates Addresses of the session API. Default: PREAU_GATES, or else the
     *     gate of this machine.
     * @param ?string $secretFile File with the named gates' secret. Default: PREAU_SECRET_FILE.
     * @param string $whenUnavailable What a newcomer gets when no gate answers: `admit`, `refuse`.
     * @param ?string $caFile PEM certificates to trust instead of the system's.
     * @param int $connectTimeoutMs Time to connect to one gate.
     * @param int $timeoutMs Time for a whole call to one gate.
     * @param ?string $stateDir Where requests share the current gate and the pause.
     * @param ?callable(string): mixed $log Receives failures. Default: `error_log`.
     * @param array<string, string> $variables For this machine's gate, such as PREAU_NODES.
     * @throws InvalidArgumentException
     */
    public function __construct(
        ?array $gates = null,
        ?string $secretFile = null,
        private readonly string $whenUnavailable = 'refuse',
        ?string $caFile = null,
        private readonly int $connectTimeoutMs = 1000,
        private readonly int $timeoutMs = 5000,
        ?string $stateDir = null,
        ?callable $log = null,
        private readonly array $variables = [],
    ) {
        $gates ??= getenv('PREAU_GATES') ? explode(',', getenv('PREAU_GATES')) : null;
        if ($gates === []) {
            throw self::badOption('gates', $gates, "give at least one gate's address");
        }
        $this->isLocal = $gates === null;
        $this->gates = $this->isLocal
            ? ['http://local']
            : array_map(self::gateAddress(...), array_values($gates));
        if (!in_array($whenUnavailable, ['admit', 'refuse'], true)) {
            $cure = 'choose "admit" or "refuse"';
            throw self::badOption('whenUnavailable', $whenUnavailable, $cure);
        }
        $timeouts = ['connectTimeoutMs' => $connectTimeoutMs, 'timeoutMs' => $timeoutMs];
        foreach ($timeouts as $field => $value) {
            if ($value < 1 || $value > 60_000) {
                throw self::badOption($field, $value, 'give 1 to 60000 milliseconds');
            }
        }
        if ($stateDir !== null && !(is_dir($stateDir) && is_writable($stateDir))) {
            throw self::badOption('stateDir', $stateDir, 'name a directory that PHP can write to');
        }
        $this->caFile = $caFile ?? (string) getenv('PREAU_CA_FILE');
        $this->log = ($log ?? 'error_log')(...);
        $hasPosix = function_exists('posix_geteuid');
        $this->account = $hasPosix ? posix_geteuid() : fstat(tmpfile())['uid'];
        $place = $gates ?? array_map('getenv', self::NAMES_OF_GATE);
        $name = md5(implode("\n", [...$place, ...$variables, $this->account]));
        $this->stateFile = ($stateDir ?? sys_get_temp_dir()) . "/preau-$name";
        // A request with a fresh verdict reads one file: the secret, or the state that has it.
        if ($this->isLocal) {
            $this->load();
        } else {
            $this->readSecret($secretFile ?? (string) getenv('PREAU_SECRET_FILE'));
        }
        if (!isset($this->secret)) {
            $this->attach();
        }
        $pem = $this->caFile === '' ? null : self::readOption('caFile', $this->caFile);
        if ($pem !== null && !str_contains($pem, '-BEGIN CERTIFICATE-')) {
            throw self::badOption('caFile', $this->caFile, 'name a file with PEM certificates');
        }
    }

    /**
     * Returns if the current request may pass. Otherwise sends the response and exits.
     *
     * Call it before any output, and after `session_start()` if the portal has sessions.
     *
     * @param callable(): (string|int|false|null) $user Returns the user's id. Without one (null,
     *     false, 0, "0" or ""), the request passes.
     * @param ?callable(): ?string $userClass Returns the name of the user's class.
     * @param ?callable(): ?bool $atWork Returns true during work such as a quiz, false on the page
     *     after it, and else null.
     * @param ?bool $startsWork Whether the request starts a clock, and so must never pass late.
     */
    public function guard(
        callable $user,
        ?callable $userClass = null,
        ?callable $atWork = null,
        ?bool $startsWork = null,
    ): void {
        $id = $user() ?: '';
        if ($id === '') {
            $this->countAnonymous();
        }
        $proof = $_COOKIE[$this->cookie()] ?? '';
        $verdict = $this->decide($id, $_SERVER, is_string($proof) ? $proof : '', [
            'class' => $id && $userClass ? $userClass() : null,
            'at_work' => $id && $atWork ? $atWork() : null,
            'starts_work' => $startsWork,
            'session' => hash('sha256', function_exists('session_id') ? (string) session_id() : ''),
        ]);
        if (!headers_sent($file, $line)) {
            foreach ($verdict['headers'] as $header) {
                header($header, !str_starts_with($header, 'set-cookie'), $verdict['status']);
            }
        } elseif (!$verdict['passes']) {
            ($this->log)("preau: output began at $file:$line; call guard before any output");
            $url = self::byName($verdict['headers'])['Location'] ?? null;
            $link = str_replace('{url}', htmlspecialchars($url ?? ''), self::LATE_REDIRECT);
            $verdict['body'] = $url === null ? $verdict['body'] : $link;
        }
        if (!$verdict['passes']) {
            exit($verdict['body']);
        }
    }

    /**
     * Decides like `guard`, for frameworks that have their own sessions and responses.
     *
     * @param array<string, mixed> $server The request, in the form of `$_SERVER`.
     * @param mixed $last The last answer: null at first. Keep what it becomes in a cache, by
     *     session id. In the session itself, it could undo a logout.
     * @param ?bool $atWork True during work, false on the page after it, and else null.
     * @param ?bool $startsWork Whether the request starts a clock, and so must never pass late.
     * @return ?Refusal The response to send, or null if the request passes.
     */
    public function check(
        string|int $user,
        array $server,
        mixed &$last,
        string $userClass = '',
        ?bool $atWork = null,
        ?bool $startsWork = null,
    ): ?array {
        $marks = ['class' => $userClass, 'at_work' => $atWork, 'starts_work' => $startsWork];
        $verdict = $this->decide($user ?: '', $server, is_string($last) ? $last : '', $marks);
        $last = ($verdict['proof'] ?? '') ?: $last;
        $headers = self::byName($verdict['headers']);
        return $verdict['passes']
            ? null
            : ['status' => $verdict['status'], 'headers' => $headers, 'body' => $verdict['body']];
    }

    /** Deletes the verdict in the user's browser, and releases them. Never throws. */
    public function logout(string|int|null $user): bool
    {
        if ($user && !headers_sent()) {
            header("set-cookie: {$this->cookie()}=; Path=/; Max-Age=0", false);
        }
        return $user && $this->release($user);
    }

    /**
     * Lets a user in, or gives them a place in the queue.
     *
     * @param bool $wait Whether the call may take up to 4 s if a slot is on its way.
     * @return Answer The gate's `AcquireResponse`.
     * @throws RuntimeException If no gate answers.
     */
    public function acquire(
        string|int $user,
        string $userClass = '',
        string $returnPath = '/',
        string $token = '',
        ?bool $atWork = null,
        bool $wait = true,
    ): array {
        $request = [
            'user' => self::userKey($user),
            'class' => $userClass,
            'return_path' => $returnPath,
            'token' => $token,
        ] + ($atWork === null ? [] : ['at_work' => $atWork]);
        return $this->call('Acquire', $request, $wait);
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
            $answer = $this->call('Touch', ['users' => $batch]);
            foreach ($answer['ending'] as $ending) {
                if (isset($ids[$ending['user']])) {
                    $left[$ids[$ending['user']]] = $ending['left_s'];
                }
            }
        }
        return $left;
    }

    /** Ends a user's session or place, and returns whether a gate confirmed it. Never throws. */
    public function release(string|int|null $user): bool
    {
        try {
            $this->call('Release', ['user' => self::userKey($user ?? '')]);
            return true;
        } catch (Throwable) {
            return false;
        }
    }

    /**
     * @param array<string, mixed> $server
     * @param array<string, mixed> $request The portal's own word on the request.
     * @return array<string, mixed> The gate's `CheckResponse`.
     */
    private function decide(string|int $id, array $server, string $proof, array $request): array
    {
        $uri = $server['REQUEST_URI'] ?? '/';
        $isRelayed = str_starts_with($uri, '/preau/');
        if ($id === '' && !$isRelayed) {
            return self::PASS;
        }
        $key = $id === '' ? '' : self::userKey($id);
        [$mac, $rest] = explode('~', $proof, 2) + ['', ''];
        $session = $request['session'] ?? '';
        $isSigned = hash_equals($this->sign("$key~$session~$rest"), $mac);
        [$made, $fresh, $kept, $work] = $isSigned ? explode('~', $rest) : [0, 0, 0, ''];
        $atWork = $request['at_work'] === null ? null : (bool) $request['at_work'];
        $isKnown = $atWork === null || $work === (string) (int) $atWork;
        if (!$isRelayed && $isKnown && $made <= time() && time() < $fresh) {
            return self::PASS;
        }
        $headers = [];
        foreach ($server as $name => $value) {
            if (str_starts_with((string) $name, 'HTTP_') && $name !== 'HTTP_AUTHORIZATION') {
                $headers[] = strtr(substr($name, 5), '_', '-') . ": $value";
            }
        }
        $form = fn () => file_get_contents('php://input', length: self::MAX_BODY_BYTES);
        try {
            return $this->call('Check', [
                'user' => $key,
                'proof' => $proof,
                'unix_s' => time(),
                'at_work' => $atWork,
                'method' => $server['REQUEST_METHOD'] ?? '',
                'uri' => $uri,
                'headers' => $headers,
                'body' => $isRelayed ? $form() : '',
                'address' => $server['REMOTE_ADDR'] ?? '',
                'is_https' => !in_array($server['HTTPS'] ?? '', ['', 'off'], true),
            ] + $request, false);
        } catch (RuntimeException $error) {
            // A user whose session has ended could otherwise stay in by spoiling each call.
            if ($error->getCode() === self::INVALID_CALL) {
                return self::INVALID;
            }
            $admits = $this->whenUnavailable === 'admit' && $error->getCode() !== self::REFUSED;
            // The wall clock, as if it had not been set back since a gate's last answer.
            $now = max(microtime(true), hrtime(true) / 1e9 + $this->state['offset']);
            $isIn = $made <= $now && $now < $kept;
            return !$isRelayed && ($admits || $isIn) ? self::PASS : self::UNAVAILABLE;
        }
    }

    /**
     * Tries each gate once, starting with the one that answered last.
     *
     * @param array<string, mixed> $request
     * @return array<string, mixed>
     */
    private function call(string $method, array $request, bool $wait = true): array
    {
        // Users choose some of the text, and may send any bytes.
        $body = json_encode($request, JSON_INVALID_UTF8_SUBSTITUTE | JSON_UNESCAPED_SLASHES);
        if (strlen($body) > self::MAX_CALL_BYTES) {
            $why = 'the call has more than ' . self::MAX_CALL_BYTES . ' bytes';
            throw new RuntimeException($why, self::INVALID_CALL);
        }
        $this->load();
        $count = count($this->gates);
        $probeMs = $this->connectTimeoutMs + self::PROBE_MS;
        $longestS = $count * ($this->timeoutMs + $probeMs) / 1000;
        $first = $this->state['gate'] ?? random_int(0, $count - 1);
        if ($this->state['paused']) {
            $pauseS = $this->state['paused'] - microtime(true);
            // A longer pause than any that this class sets means that the clock was set back.
            if ($pauseS > 0 && $pauseS <= max($longestS, self::PAUSE_S)) {
                throw new RuntimeException('no gate answers');
            }
            // Only this call tries the gates, so that one page pays the timeouts and not all.
            $this->save(['paused' => microtime(true) + $longestS]);
        }
        $isRefused = $isInvalid = false;
        for ($tried = 0; $tried < $count; $tried++) {
            $index = ($first + $tried) % $count;
            $url = "{$this->gates[$index]}/preau.v1.SessionService/$method";
            try {
                $answer = json_decode($this->post($url, $body, $wait, $this->timeoutMs), true);
                $status = curl_getinfo($this->curl, CURLINFO_RESPONSE_CODE);
                if ($status === 200 && is_array($answer)) {
                    $seen = ['anonymous' => self::ANONYMOUS_REQUESTS];
                    $seen = empty($request['user']) ? [] : $seen;
                    $offset = $this->clockOffset();
                    $this->save(['gate' => $index, 'paused' => 0, 'offset' => $offset] + $seen);
                    return $answer;
                }
                $isRefused = $isRefused || $status < 500;
                $isInvalid = $isInvalid || $status === 400 || $status === 413;
                $problem = "HTTP $status: " . ($answer['message'] ?? 'unreadable answer');
            } catch (RuntimeException | InvalidArgumentException $error) {
                $problem = $error->getMessage();
            }
            $problem = preg_replace('/[\x00-\x1f\x7f]/', ' ', substr($problem, 0, 300));
            ($this->log)("preau: $url failed: $problem");
        }
        if ($isRefused || $this->probe($probeMs)) {
            $this->save(['paused' => 0]);
            $code = $isInvalid ? self::INVALID_CALL : self::REFUSED;
            throw new RuntimeException('no gate takes the call', $code);
        }
        $this->save(['paused' => microtime(true) + self::PAUSE_S]);
        throw new RuntimeException('no gate answers');
    }

    /** Returns whether a gate answers a call in which no user has had a say. */
    private function probe(int $timeoutMs): bool
    {
        foreach ($this->gates as $gate) {
            try {
                $this->post("$gate/preau.v1.SessionService/Touch", '{}', false, $timeoutMs);
                if (curl_getinfo($this->curl, CURLINFO_RESPONSE_CODE) < 500) {
                    return true;
                }
            } catch (RuntimeException | InvalidArgumentException) {
                // The call before has logged what is wrong with this gate.
            }
        }
        return false;
    }

    /** Returns the wall clock less the monotonic one. Only a jump changes it, and so the state. */
    private function clockOffset(): float
    {
        $offset = microtime(true) - hrtime(true) / 1e9;
        return abs($offset - $this->state['offset']) < 0.5 ? $this->state['offset'] : $offset;
    }

    private function post(
        string $url,
        string $body,
        bool $wait,
        int $timeoutMs,
        bool $mayRepeat = true,
    ): string {
        if ($this->isLocal && !$this->isOwn($this->state['socket'])) {
            $this->attach();
        }
        // A pool's workers may end between two requests, so a local gate watches their master.
        $isPooled = in_array(PHP_SAPI, ['fpm-fcgi', 'apache2handler'], true);
        $master = $isPooled && function_exists('posix_getppid') ? posix_getppid() : '';
        // libcurl repeats a request by itself if a keep-alive connection turns out to be stale.
        $this->curl ??= curl_init() ?: throw new RuntimeException('cURL failed to start');
        curl_setopt_array($this->curl, [
            CURLOPT_URL => $url,
            CURLOPT_POSTFIELDS => $body,
            CURLOPT_HTTPHEADER =>
                ['Expect:', "Preau-Master: $master", $wait ? 'Prefer:' : 'Prefer: wait=0'],
            CURLOPT_HTTPAUTH => CURLAUTH_BEARER,
            CURLOPT_XOAUTH2_BEARER => ($this->secret)(),
            CURLOPT_HTTP_VERSION => CURL_HTTP_VERSION_1_1,
            CURLOPT_RETURNTRANSFER => true,
            CURLOPT_CONNECTTIMEOUT_MS => $this->connectTimeoutMs,
            CURLOPT_TIMEOUT_MS => $timeoutMs,
            CURLOPT_NOSIGNAL => true,
            // An `http_proxy` in the environment must not see the secret.
            CURLOPT_PROXY => '',
        ]);
        if ($this->isLocal) {
            curl_setopt($this->curl, CURLOPT_UNIX_SOCKET_PATH, $this->state['socket']);
        } elseif ($this->caFile !== '') {
            curl_setopt($this->curl, CURLOPT_CAINFO, $this->caFile);
            // PHP can't unset the system's CA directory. A path that is no directory replaces it.
            curl_setopt($this->curl, CURLOPT_CAPATH, $this->caFile);
        }
        $startNs = hrtime(true);
        $text = curl_exec($this->curl);
        if (is_string($text)) {
            return $text;
        }
        $isLate = curl_errno($this->curl) === CURLE_OPERATION_TIMEDOUT;
        $wasStalled = (hrtime(true) - $startNs) / 1e6 > $timeoutMs + self::STALL_MS;
        if (!$mayRepeat || !($isLate ? $wasStalled : $this->isLocal)) {
            throw new RuntimeException(curl_error($this->curl));
        }
        if (!$isLate) {
            $this->attach();
        }
        return $this->post($url, $body, $wait, $timeoutMs, false);
    }

    /** Has `preau` find or start the gate of this machine. */
    private function attach(): void
    {
        $isRead = fn ($name) => preg_match(self::FOR_ATTACH, (string) $name);
        $variables = $this->variables + array_filter(getenv(), $isRead, ARRAY_FILTER_USE_KEY);
        $program = ($variables['PREAU_PROGRAM'] ?? '') ?: 'preau';
        $command = [$program, 'gate', 'attach', '--output=json'];
        $output = [1 => ['pipe', 'w'], 2 => ['pipe', 'w']];
        $process = @proc_open($command, $output, $pipes, null, $variables);
        [$found, $why] = $process ? array_map('stream_get_contents', [...$pipes]) : ['', ''];
        $code = $process ? proc_close($process) : 127;
        if ($code !== 0) {
            $cure = "install Préau's package, or set PREAU_PROGRAM to the path of `preau`";
            $why = "preau: can't start this machine's gate: " . ($code > 2 ? $cure : trim($why));
            throw $code === 2 ? new InvalidArgumentException($why) : new RuntimeException($why);
        }
        $found = json_decode($found, true);
        $this->readSecret($found['secret_file']);
        // The time makes it a change, also if only the secret is new.
        $this->save($found + ['attached' => microtime(true)]);
    }

    private function readSecret(string $file): void
    {
        $secret = trim(self::readOption('secretFile', $file), "\u{feff} \t\r\n");
        if (!preg_match('/^[ -~]+$/D', $secret)) {
            throw self::badOption('secretFile', $file, 'put the secret in it, as a line of ASCII');
        }
        $this->secret = static fn () => $secret;
    }

    private function sign(string $text): string
    {
        return hash_hmac('sha256', $text, ($this->secret)());
    }

    private function cookie(): string
    {
        return 'preau-' . substr($this->sign('cookie'), 0, 8);
    }

    /** Logs once if the first requests all lack a user: the guard then protects nothing. */
    private function countAnonymous(): void
    {
        $this->load();
        $count = $this->state['anonymous'] + 1;
        $this->save(['anonymous' => min($count, self::ANONYMOUS_REQUESTS)]);
        if ($count === self::ANONYMOUS_REQUESTS) {
            ($this->log)("preau: no user in the first $count requests; check the callback `user`");
        }
    }

    private function load(): void
    {
        // In a shared temporary directory, another account could plant a pause or a socket.
        if (!$this->isLoaded && $this->isOwn($this->stateFile)) {
            $saved = (array) json_decode((string) @file_get_contents($this->stateFile), true);
            $secret = $saved['secret'] ?? null;
            if ($secret !== null) {
                $this->secret = static fn () => $secret;
            }
            unset($saved['secret']);
            $this->state = $saved + $this->state;
        }
        $this->isLoaded = true;
    }

    private function isOwn(string $file): bool
    {
        return @fileowner($file) === $this->account;
    }

    /** @param array<string, mixed> $changes */
    private function save(array $changes): void
    {
        $state = array_replace($this->state, $changes);
        if ($state === $this->state) {
            return;
        }
        $this->state = $state;
        // A rename is atomic for readers, and follows no symbolic link. The draft has mode 0600.
        $draft = (string) @tempnam(dirname($this->stateFile), 'preau-');
        $secret = $this->isLocal ? ['secret' => ($this->secret)()] : [];
        $isWritten = $draft && @file_put_contents($draft, json_encode($state + $secret));
        if (!$isWritten || !@rename($draft, $this->stateFile)) {
            ($this->log)("preau: can't write {$this->stateFile}; set the option stateDir");
            @unlink($draft);
        }
    }

    /**
     * @param list<string> $lines
     * @return array<string, string>
     */
    private static function byName(array $lines): array
    {
        $pairs = array_map(fn ($line) => explode(': ', $line, 2), $lines);
        $names = array_map(fn ($it) => ucwords($it[0], '-'), $pairs);
        return array_combine($names, array_column($pairs, 1));
    }

    private static function userKey(string|int $id): string
    {
        if ($id === '') {
            throw new InvalidArgumentException('preau: a user id must not be empty');
        }
        return hash('sha256', (string) $id);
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
