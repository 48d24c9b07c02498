<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Support;

use RedisLock\Tests\Support\Databases;
use RedisLock\Tests\Support\Php;
use RuntimeException;

/** A folder with a clone of this repository, in which somebody follows the documentation. */
final class Skeleton
{
	private readonly string $folder;
	private readonly Redis $redis;
	private readonly string $downloads;

	/** Where the shell is. */
	private string $place;

	/** @var list<Worker> */
	private array $workers = [];

	public function __construct()
	{
		$this->redis = new Redis();
		$this->place = $this->folder = Folder::make('skeleton');
		mkdir("$this->folder/bin");
		symlink(dirname(__DIR__, 4), "$this->folder/redislock");
		$this->load();
		$composer = trim((string) shell_exec('command -v composer'));
		$retry = escapeshellarg(dirname(__DIR__, 4) . '/scripts/lib/retry-download');
		$settings = 'export COMPOSER_ALLOW_SUPERUSER=1 COMPOSER_NO_INTERACTION=1';
		file_put_contents("$this->folder/bin/composer", "#!/bin/sh\n$settings\nexec $retry php $composer \"\$@\"\n");
		chmod("$this->folder/bin/composer", 0700);
		$this->downloads = trim((string) shell_exec('COMPOSER_ALLOW_SUPERUSER=1 composer config --global cache-dir 2>/dev/null'));
		// The composer of this machine may have settings of its own, such as no lock file.
		mkdir("$this->folder/composer");
		Recipes::keep("$this->folder/recipes");
	}

	/** PHP has the extension from now on. */
	public function load(): void
	{
		$this->php('extension=' . Php::fileOf('redislock'));
	}

	/** PHP does not have the extension from now on. */
	public function unload(): void
	{
		$this->php('');
		if ($this->run("php -m | grep -c '^redislock' || true") !== "0\n") {
			throw new RuntimeException('the php.ini of this machine loads redislock: the test needs a PHP without it');
		}
	}

	/** Adds to php.ini, because composer has needs of its own, and `bin/console redislock` starts another PHP. */
	private function php(string $settings): void
	{
		file_put_contents("$this->folder/bin/redislock.ini", "$settings\n" . $this->opcacheSettings($settings));
		$folders = escapeshellarg(getenv('PHP_INI_SCAN_DIR') . ":$this->folder/bin");
		file_put_contents("$this->folder/bin/php", "#!/bin/sh\nexport PHP_INI_SCAN_DIR=$folders\nexec " . PHP_BINARY . " \"\$@\"\n");
		chmod("$this->folder/bin/php", 0700);
	}

	/** Lets the many commands share the compiled code of their libraries, which otherwise takes most of each start. */
	private function opcacheSettings(string $extensions): string
	{
		// Use a folder for each set of extensions, because OPcache stores the result of extension_loaded().
		$cache = "$this->folder/opcache-" . hash('crc32', $extensions);
		if (!is_dir($cache)) {
			mkdir($cache);
		}
		// Leave out what the tests and Symfony rewrite, because OPcache misses a second change in the same second.
		$changing = array_map(fn (string $name) => "$this->folder/*/$name/\n", ['config', 'src', 'tests', 'var']);
		file_put_contents("$this->folder/not-cached", $changing);
		return <<<INI
			opcache.enable_cli=1
			opcache.file_cache="$cache"
			opcache.file_cache_only=1
			opcache.file_cache_consistency_checks=0
			opcache.blacklist_filename="$this->folder/not-cached"

			INI;
	}

	/** Writes the file that a block begins with, or runs its commands. */
	public function follow(string $code): void
	{
		if (preg_match('~^(?:<\?php\s)?(?://|#) (\.?\w\S*)\n~', $code, $name)) {
			$this->write($name[1], $code);
			return;
		}
		if (str_contains($code, '127.0.0.1:8000')) {
			$this->runBesideWebServer($code);
			return;
		}
		// What runs until it is stopped is for another terminal.
		[$commands, $worker] = preg_match('~^(.*?)(bin/console messenger:consume async -vv\n)$~s', $code, $match) ? [$match[1], $match[2]] : [$code, null];
		$this->run($commands);
		if ($worker !== null) {
			$this->workers[] = new Worker(['env', '-C', $this->place, ...$this->environment(), 'setpriv', '--pdeathsig', 'KILL', 'sh', '-c', "exec $worker"], $this->folder);
		}
	}

	public function write(string $file, string $code): void
	{
		@mkdir(dirname("$this->place/$file"), recursive: true);
		file_put_contents("$this->place/$file", $code, str_starts_with($file, '.env') ? FILE_APPEND : 0);
	}

	/** What the commands print. */
	public function run(string $commands): string
	{
		// The option -e ignores a command that fails before "&&", and a later one would get the blame.
		$commands = str_replace(' && ', "\n", $commands);
		$process = proc_open(
			['env', ...$this->environment(), 'sh', '-e', '-c', "$commands\npwd >&3"],
			[['file', '/dev/null', 'r'], ['pipe', 'w'], ['file', "$this->folder/errors", 'w'], ['file', "$this->folder/place", 'w']],
			$pipes,
			$this->place,
		);
		$output = (string) stream_get_contents($pipes[1]);
		if (proc_close($process) !== 0) {
			throw new RuntimeException("This failed:\n$commands\n$output\n" . file_get_contents("$this->folder/errors"));
		}
		$this->place = trim((string) file_get_contents("$this->folder/place"));
		self::waitForTheNextSecond();
		return $output;
	}

	/** Symfony compares the times of files in whole seconds, so it misses a change in the second of a cached file. */
	private static function waitForTheNextSecond(): void
	{
		// The clock that stamps files lags by up to a tick of the kernel.
		$next = floor(microtime(true)) + 1.02;
		Eventually::true('the next second has begun', static fn () => microtime(true) >= $next);
	}

	public function stopWorkers(): void
	{
		foreach ($this->workers as $worker) {
			$worker->check();
			$worker->signal(SIGTERM);
			$worker->wait();
		}
		$this->workers = [];
	}

	public function stop(): void
	{
		foreach ($this->workers as $worker) {
			$worker->signal(SIGKILL);
			$worker->wait();
		}
		$this->workers = [];
		$this->redis->kill();
	}

	/** The server is the one that the page names, on a free port. Any answer but a success fails. */
	private function runBesideWebServer(string $commands): void
	{
		$serve = ['setpriv', '--pdeathsig', 'KILL', 'php', '-d', 'variables_order=EGPCS', '-S', '127.0.0.1:0', '-t', 'public'];
		$server = new Worker(['env', '-C', $this->place, ...$this->environment(), ...$serve], $this->folder);
		try {
			Eventually::true('the web server has started', static fn () => str_contains($server->output(), 'started'));
			preg_match('/127\.0\.0\.1:\d+/', $server->output(), $address);
			$this->run(strtr($commands, ['127.0.0.1:8000' => $address[0], 'curl ' => 'curl --fail-with-body ']));
		} finally {
			$server->signal(SIGKILL);
			$server->wait();
		}
	}

	/**
	 * The addresses of the test's servers come before those of .env.local.
	 *
	 * @return list<string> for env
	 */
	private function environment(): array
	{
		$host = Databases::parameters('pgsql')['host'];
		return [
			'-u', 'APP_FOLDER', '-u', 'APP_SETTINGS', '-u', 'APP_DEBUG',
			"PATH=$this->folder/bin:" . getenv('PATH'),
			'DATABASE_URL=postgresql://redislock@localhost/shop?serverVersion=15&host=' . $host,
			"REDISLOCK_DSN={$this->redis->dsn}",
			'COMPOSER_ALLOW_SUPERUSER=1',
			'COMPOSER_NO_INTERACTION=1',
			"COMPOSER_HOME=$this->folder/composer",
			"COMPOSER_CACHE_DIR=$this->downloads",
			"COMPOSER_CACHE_REPO_DIR=$this->folder/recipes",
		];
	}
}
