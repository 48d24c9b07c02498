<?php
declare(strict_types=1);

namespace RedisLock\Tool\Redis;

use RedisLock\Client;
use RedisLock\Internal;
use RedisLock\Tool\Support\Arguments;
use RedisLock\Tool\Support\ExitCode;
use RedisLock\Tool\Support\InputFile;
use RedisLock\Tool\Support\Output;
use RedisLock\Tool\Support\Stop;
use RedisLock\Tool\Support\Terminal;
use RedisLock\Tool\Support\UsageError;

/** Where the locks are, and how to speak to the user: from the options, the environment and php.ini. */
final class Context
{
	/** Of a DSN or a list of them. The extension has the same limit. */
	private const MAX_DSN_LENGTH = 1024 * 1024;

	public readonly Output $out;
	public readonly string $prefix;
	public readonly Keys $keys;
	/** @var array{?string} */
	private array $given;
	private readonly ?string $givenPrefix;
	/** @var non-empty-list<array<string, mixed>> */
	private array $parsed;
	private Masters $masters;
	private ?Masters $lockMasters = null;

	/** The console of the application in this folder. Null: there is none, or it has started the tool itself. */
	public readonly ?string $console;

	/** What to say when nothing is found, though the folder has an application that knows where its locks are; else "". */
	public readonly string $hint;

	public function __construct(private readonly Arguments $arguments)
	{
		$when = $arguments->value('color') ?? 'auto';
		in_array($when, ['auto', 'always', 'never'], true) || throw new UsageError(
			'--color must be auto, always or never',
		);
		$this->out = new Output($arguments->has('json'), new Terminal($when));
		$variable = getenv('REDISLOCK_PREFIX');
		$prefix = $arguments->value('prefix') ?? ($variable === false ? null : $variable);
		$this->givenPrefix = $prefix;
		$this->prefix = $prefix ?? (string) ini_get('redislock.prefix');
		$this->keys = new Keys($this->prefix);
		$told = $prefix ?? $arguments->value('servers') ?? $arguments->value('servers-file')
			?? self::environment('REDISLOCK_SERVERS');
		// Look silently, because open_basedir may hide this folder, and cron would mail the warning after each run.
		$this->console = match (true) {
			getenv('REDISLOCK_CONSOLE') !== false => null,
			@is_dir('vendor/redislock/laravel') => 'php artisan',
			@is_dir('vendor/redislock/symfony') => 'php bin/console',
			default => null,
		};
		$this->hint = $this->console === null || $told !== null
			? ''
			: "\nTo use the Redis settings of the application in this folder, run: $this->console redislock ls";
	}

	/** @return non-empty-list<array<string, mixed>> the parsed DSNs */
	public function servers(): array
	{
		return $this->parsed ??= Internal::servers($this->client());
	}

	public function isQuorum(): bool
	{
		return count($this->servers()) > 1;
	}

	/** The longest time that a command may take on any of the servers, in seconds; at most $most. A call takes twice that. */
	public function timeout(float $most): float
	{
		return Internal::limitTimeout($this->client(), $most);
	}

	/** @param float|null $timeout the longest time for one command, whatever the DSNs say; null: as they and php.ini say */
	public function client(?float $timeout = null): Client
	{
		$client = new Client($this->dsns(), $this->prefix);
		$timeout === null || Internal::limitTimeout($client, $timeout);
		return $client;
	}

	/** The servers, with the login of --admin-servers if that is given: it may look at more than that of the locks. */
	public function masters(): Masters
	{
		if (!isset($this->masters)) {
			$admins = $this->read('admin-servers', 'REDISLOCK_ADMIN_SERVERS');
			$this->masters = new Masters($admins === null ? $this->client() : new Client($admins, $this->prefix));
			$this->lockMasters = $admins === null ? null : new Masters($this->client());
			if (count($this->masters->given) !== count($this->servers())) {
				throw new UsageError(
					'--admin-servers must list the same number of servers as --servers, in the same order',
				);
			}
		}
		return $this->masters;
	}

	/** The servers with the login of the locks; null: masters() has it, because no other one is given. */
	public function lockMasters(): ?Masters
	{
		$this->masters();
		return $this->lockMasters;
	}

	public function reader(): LockReader
	{
		// Addresses may differ, as with a proxy. Another database would show every lock as free.
		foreach ($this->masters()->given as $i => $admin) {
			$database = $this->servers()[$i]['database'];
			if ($admin->dsn['database'] !== $database) {
				throw new UsageError("--admin-servers must select database $database, as --servers does");
			}
		}
		return new LockReader($this->masters(), $this->keys);
	}

	/** The DSNs of the options or the environment; null: php.ini decides. */
	public function givenServers(): ?string
	{
		return ($this->given ??= [$this->read('servers', 'REDISLOCK_SERVERS')])[0];
	}

	public function hasServer(): bool
	{
		return $this->givenServers() !== null || ini_get('redislock.servers') !== '';
	}

	/** Why the prefix from the environment must not be used, or null. */
	public function prefixRefusal(): ?string
	{
		return $this->arguments->value('prefix') === null ? Internal::prefixRefusal() : null;
	}

	/** Throws if the prefix may differ from that of other machines. The extension looks for a misspelled setting. */
	public function checkSettings(): void
	{
		$refusal = $this->prefixRefusal();
		if ($refusal !== null) {
			throw new Stop(lcfirst($refusal) . '. You can also pass it with --prefix', ExitCode::CONFIG);
		}
		new Client($this->hasServer() ? $this->dsns() : null, $this->givenPrefix);
	}

	private function dsns(): string
	{
		if (!$this->hasServer()) {
			throw new Stop('no Redis server is set. ' . MissingServer::remedy() . $this->hint, ExitCode::CONFIG);
		}
		return $this->givenServers() ?? self::joined((string) ini_get('redislock.servers'));
	}

	private function read(string $option, string $variable): ?string
	{
		$file = $this->arguments->value("$option-file");
		$given = $this->arguments->value($option);
		if ($file !== null && $given !== null) {
			throw new UsageError("--$option and --$option-file cannot be used together");
		}
		if ($file !== null) {
			$given = InputFile::read("--$option-file", $file)->text();
		} elseif ($given !== null && preg_match('~(^|,|://)[^/?,]*@|[?&][^=&]*(pass|auth)[^=&]*=~i', $given)) {
			$this->out->note(
				"a password on the command line is visible to other users in the process list. Use $variable or "
					. "--$option-file instead",
			);
			// Puts another text in that list, where the system can do it.
			@cli_set_process_title('redislock');
		}
		$given ??= self::environment($variable);
		return $given === null ? null : self::joined($given);
	}

	/** The tool also accepts one DSN a line. Everything else is left to the extension. */
	private static function joined(#[\SensitiveParameter] string $text): string
	{
		if (strlen($text) > self::MAX_DSN_LENGTH) {
			throw new UsageError('the list of Redis servers is longer than 1 MiB. Provide DSNs such as redis://host:6379');
		}
		// No DSN begins with @, & or a colon, so a line break before those belongs to a password or a user. Secrets
		// that were read from a file often end with one.
		return trim(preg_replace('/\s*[,\r\n][\s,]*+(?![\'"]$|[@&:])/', ',', trim($text)), ',') ?: throw new UsageError(
			'the list of Redis servers is empty. Provide at least one DSN, such as redis://host:6379',
		);
	}

	private static function environment(string $name): ?string
	{
		$value = getenv($name);
		return is_string($value) && $value !== '' ? $value : null;
	}

	public function __debugInfo(): array
	{
		return ['prefix' => $this->prefix];
	}
}
