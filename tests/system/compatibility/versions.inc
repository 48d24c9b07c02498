<?php
/* Runs code on a released or the current version of redislock. lib.sh builds them. */
declare(strict_types=1);

require_once __DIR__ . '/../../php/include/process.inc';

final class Version
{
	private function __construct(
		public string $name,
		public string $tree,
		private ?string $extension,
		private ?string $polyfillTree = null,
	) {
	}

	/** @return list<self> oldest first, the working tree last */
	private static function all(): array
	{
		return array_map(fn ($line) => new self(...explode("\t", $line)), explode("\n", getenv('TEST_VERSIONS')));
	}

	/** @return list<self> */
	public static function releases(): array
	{
		return array_slice(self::all(), 0, -1);
	}

	public static function lastRelease(): self
	{
		return array_reverse(self::all())[1];
	}

	public static function release(string $name): self
	{
		return array_column(self::releases(), null, 'name')[$name];
	}

	public static function current(): self
	{
		return array_reverse(self::all())[0];
	}

	public function isAtLeast(string $release): bool
	{
		$number = strtok($this->name, ' ');
		return $number === 'current' || version_compare($number, $release, '>=');
	}

	public function onPolyfill(): self
	{
		return new self("$this->name on the polyfill", $this->tree, null);
	}

	/** These packages, on the other version's extension or polyfill. */
	public function withLocksOf(self $other): self
	{
		return new self("$this->name with $other->name", $this->tree, $other->extension, $other->tree);
	}

	public function phpOptions(): string
	{
		$extension = $this->extension === null ? '' : ' -d ' . escapeshellarg("extension=$this->extension");
		// No test may fall back to a Redis on the default port.
		return getenv('TEST_PHP_OPTIONS') . $extension . ' -d redislock.servers=unix:///nonexistent';
	}

	public function worker(string $code, mixed $argument = null, array $settings = []): Worker
	{
		putenv('TEST_PHP_EXTRA_ARGS=' . $this->phpOptions());
		putenv("TEST_TREE=$this->tree");
		putenv("TEST_POLYFILL_TREE=$this->polyfillTree");
		return new Worker('require ' . var_export(__DIR__ . '/autoload.inc', true) . "; $code", $argument, $settings);
	}

	/** Calls a function of a file in a process of this version. A failed check or a warning there throws here. */
	public function call(string $file, string $function, array $arguments = [], array $settings = []): mixed
	{
		$code = 'require $argument[0]; tell([$argument[1](...$argument[2]), Checks::$passed]);';
		$worker = $this->worker($code, [$file, $function, $arguments], $settings);
		['output' => $output, 'status' => $status] = $worker->end();
		$answer = json_decode($output, true);
		if ($status !== 0 || !is_array($answer)) {
			throw new RuntimeException("$function() of $file, version $this->name:\n" . substr($output, 0, 3000));
		}
		Checks::$passed += $answer[1];
		return $answer[0];
	}
}

function finish(): never
{
	done();
	exit(Checks::$failed === 0 && Checks::$passed > 0 ? 0 : 1);
}
