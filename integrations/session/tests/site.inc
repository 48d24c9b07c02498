<?php
/* A pool of PHP-FPM, and a browser's view of it. pages/action.php has what a request can do. */
declare(strict_types=1);

require_once __DIR__ . '/../../../tests/php/include/process.inc';
require_once __DIR__ . '/../../../tests/php/faults/fpm.inc';

final class Reply
{
	public readonly int $status;
	/** The session cookie that the reply sets. */
	public readonly ?string $cookie;

	public function __construct(string $head, public readonly string $body)
	{
		$this->status = preg_match('/^Status: (\d+)/m', $head, $found) ? (int) $found[1] : 200;
		preg_match_all('/^Set-Cookie: PHPSESSID=([^;\r]*)/m', $head, $found);
		$this->cookie = $found[1] ? urldecode(end($found[1])) : null;
	}
}

final class Site
{
	public readonly string $folder;
	private readonly Fpm $fpm;
	private int $gates = 0;

	/**
	 * @param string $page a file in pages/
	 * @param array<string, string> $ini
	 * @param array<string, mixed> $query of every request
	 */
	public function __construct(string $page, array $ini = [], public array $query = [], int $workers = 30)
	{
		mkdir($this->folder = sys_get_temp_dir() . '/site-' . bin2hex(random_bytes(4)));
		$pool = ['pm.max_children' => (string) $workers, 'env[SITE]' => $this->folder];
		$ini += [
			'session.use_strict_mode' => '1', 'session.gc_probability' => '0', 'session.save_path' => $this->folder,
			'display_errors' => '0', 'error_reporting' => '-1',
			'log_errors' => '1', 'error_log' => "$this->folder/errors",
			'zend.exception_ignore_args' => '0', 'zend.exception_string_param_max_len' => '1000',
			'redislock.timeout' => '20', 'redislock.connect_timeout' => '20', 'output_buffering' => '4096',
		];
		foreach ($ini as $name => $value) {
			$pool[str_starts_with($name, 'php_admin_value') ? $name : "php_value[$name]"] = "\"$value\"";
			// The polyfill cannot read the settings of a pool.
			if (!extension_loaded('redislock') && str_starts_with($name, 'redislock.')) {
				$pool['env[' . strtoupper(strtr($name, '.', '_')) . ']'] = "\"$value\"";
			}
		}
		$this->fpm = new Fpm('require ' . var_export(__DIR__ . "/pages/$page.php", true) . ';', $pool);
	}

	/** @return resource */
	public function send(?string $id, string $steps, array $query = [])
	{
		$parameters = ['REQUEST_URI' => '/', 'HTTP_HOST' => 'localhost', 'HTTP_COOKIE' => $id ? "PHPSESSID=$id" : ''];
		return $this->fpm->send(['steps' => $steps] + $query + $this->query, $parameters);
	}

	/** @param resource $request */
	public function reply($request): Reply
	{
		$response = $this->fpm->response($request);
		// Until then the worker takes no other request.
		fclose($request);
		return new Reply(...$response ?? ['Status: 502', '']);
	}

	public function get(?string $id, string $steps, array $query = []): Reply
	{
		return $this->reply($this->send($id, $steps, $query));
	}

	/** Returns the id of a new session whose counter is 1. */
	public function visit(): string
	{
		$reply = $this->get(null, 'add');
		return $reply->cookie ?? throw new RuntimeException("no session: $reply->body {$this->errors()}");
	}

	/**
	 * Starts a request and lets it stop at its step "pause".
	 *
	 * @return array{Closure(): Reply, int, Closure} what lets it finish, its worker, and what only lets it go on
	 */
	public function pause(?string $id, string $steps, array $query = []): array
	{
		$gate = "$this->folder/gate-" . ++$this->gates;
		$request = $this->send($id, $steps, ['gate' => $gate] + $query);
		$pid = (int) wait_until(fn () => @file_get_contents($gate) ?: null, 'the request has its session', 60.0);
		$go = static fn () => @unlink($gate);
		return [function () use ($go, $request): Reply {
			$go();
			return $this->reply($request);
		}, $pid, $go];
	}

	/** What PHP has logged since the last call. */
	public function errors(): string
	{
		$errors = (string) @file_get_contents("$this->folder/errors");
		@unlink("$this->folder/errors");
		return $errors;
	}
}

function phpredis_on(RedisServer $server): array
{
	return ['session.save_handler' => 'redis', 'session.save_path' => "tcp://127.0.0.1:$server->port?persistent=1"];
}

function session_lock(string $id): string
{
	return 'session:' . hash('sha256', $id);
}

/** The flag alone is not enough: it stays for 2.5 s after an earlier waiter has left. */
function wait_for_waiter(RedisServer $locks, string $id): void
{
	[$client, $redis] = [new RedisLock\Client($locks->dsn(), timeout: 30.0), $locks->connect()];
	$waits = fn () => $client->inspect(session_lock($id))['waiters'] && $redis->info('clients')['blocked_clients'] > 0;
	wait_until($waits, 'a request waits', 60.0);
}

function contains(string $expected, string $text, string $what): void
{
	check(str_contains($text, $expected), $what, expected: $expected, seen: $text);
}

/** Each of 30 parallel requests must see the count of the one before it. */
function check_burst(Site $site, string $what, array $query = []): void
{
	$id = $site->visit();
	$requests = array_map(fn () => $site->send($id, 'add,work', $query), range(1, 30));
	$counts = array_map(fn ($request) => $site->reply($request)->body, $requests);
	sort($counts, SORT_NUMERIC);
	same(array_map(strval(...), range(2, 31)), $counts, "$what: a burst runs one by one");
	same('31', $site->get($id, '')->body, "$what: and loses no update");
}

/** @return never */
function finish(): void
{
	done();
	exit(Checks::$failed === 0 && Checks::$passed > 0 ? 0 : 1);
}
