--TEST--
PHP code that runs late in the end of a request can take locks, keeps those it has, and does no harm to the next request
--DESCRIPTION--
A fatal error leaves memory to PHP's allocator. Under the sanitizers, which replace it, PHP has to keep account itself.
--EXTENSIONS--
redislock
session
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--ENV--
USE_TRACKED_ALLOC=1
--FILE--
<?php
require __DIR__ . '/web.inc';

// What PHP itself leaves after a fatal error, LeakSanitizer would report, and not us.
putenv('ASAN_OPTIONS=' . getenv('ASAN_OPTIONS') . ':detect_leaks=0');

$redis = redis();
$code = <<<'PHP'
	ini_set('display_errors', '0');
	function take(string $name, float $ttl = 600.0): void
	{
		$lock = new RedisLock($name, $ttl, client());
		$fence = $lock->acquire();
		$GLOBALS['kept'][] = $lock;
		(new RespConnection(shared_dsn()))->must('SET', prefix() . "seen:$name", var_export($fence, true));
	}
	final class Sessions implements SessionHandlerInterface
	{
		public ?RedisLock $lock = null;
		public function open(string $path, string $name): bool { return true; }
		public function close(): bool { return true; }
		public function destroy(string $id): bool { return true; }
		public function gc(int $age): int { return 0; }
		public function read(string $id): string
		{
			$this->lock = new RedisLock('session', 600.0, client());
			$this->lock->acquire(10.0);
			return '';
		}
		public function write(string $id, string $data): bool
		{
			$held = $this->lock->isHeld() && $this->lock->renew();
			(new RespConnection(shared_dsn()))->must('SET', prefix() . 'seen:session', var_export($held, true));
			take('written');
			return true;
		}
	}
	final class Filter extends php_user_filter
	{
		public function filter($in, $out, &$consumed, bool $closing): int { return PSFS_PASS_ON; }
		public function onClose(): void { take('filter'); }
	}
	final class Last
	{
		public function __destruct() { take('destructor'); }
	}
	switch (explode(',', $_GET['how'])[0]) {
		case 'session':
			ini_set('session.use_cookies', '0');
			ini_set('session.cache_limiter', '');
			session_set_save_handler(new Sessions(), str_contains($_GET['how'], 'registered'));
			session_id('abc');
			session_start();
			$_SESSION['n'] = 1;
			break;
		case 'filter':
			stream_filter_register('late', Filter::class);
			stream_filter_append($GLOBALS['stream'] = fopen('php://temp', 'w+'), 'late', STREAM_FILTER_WRITE);
			break;
		case 'destructor':
			$GLOBALS['last'] = new Last();
			break;
		case 'output':
			ob_start(function (string $text) { take('output'); return $text; });
			break;
		case 'shutdown':
			register_shutdown_function(fn () => register_shutdown_function(fn () => take('shutdown')));
	}
	if (str_contains($_GET['how'], 'fatal')) {
		ini_set('memory_limit', '8M');
		str_repeat('x', 100_000_000);
	}
	take('usual');
	echo 'done by ', getmypid();
	PHP;
$web = new WebServer($code, ['redislock.persistent' => '1']);
$process = $web->get('how=');
check(str_starts_with($process, 'done by '), 'a request', said: $process);
$seen = ['session' => ['session', 'written'], 'filter' => ['filter'], 'destructor' => ['destructor'], 'output' => ['output'], 'shutdown' => ['shutdown']];
$ends = ['session,registered', 'destructor', 'shutdown'];
// The polyfill has released its locks before these run, and cannot release what they take.
if (!on_polyfill()) {
	array_push($ends, 'session', 'session,fatal', 'session,registered,fatal', 'filter', 'filter,fatal', 'output');
}
foreach ($ends as $how) {
	$fatal = str_contains($how, 'fatal');
	$answer = $web->get("how=$how");
	same($fatal ? '' : $process, $answer, "$how: the request");
	foreach ($seen[explode(',', $how)[0]] as $name) {
		$said = wait_until(fn () => $redis->must('GET', prefix() . "seen:$name") ?? false, "$how: $name was reached");
		$redis->must('DEL', prefix() . "seen:$name");
		check($said === 'true' || (int) $said > 0, "$how: $name had its lock", said: $said);
		wait_until_free($name, $redis);
	}
	wait_until_free('usual', $redis);
	// What the end of the last request has left in memory, the next ones would stumble over.
	for ($i = 0; $i < 3; $i++) {
		same($process, $web->get('how='), "$how: request $i after it is served by the same process");
	}
}
done();
?>
--EXPECTREGEX--
(50|polyfill: 17) checks passed
