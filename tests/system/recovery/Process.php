<?php
declare(strict_types=1);

namespace RedisLock\Tests\Recovery;

use Fpm;
use RuntimeException;
use Worker;

/** One worker of any kind, which runs one job at a time. */
final class Process
{
	private readonly Worker|Fpm $worker;
	/** @var resource what the next answer comes from */
	private $output;
	private ?int $pid = null;

	/**
	 * Any kind that is not named here is a plain script with the extension.
	 *
	 * @param array|null $database a Server's address, and "hasQueue". Without it, the frameworks only use SQLite
	 */
	public function __construct(string $kind, private readonly Deployment $deployment, ?array $database = null)
	{
		$argument = ['dsn' => $deployment->dsn(Deployment::LOGIN), 'prefix' => Deployment::PREFIX];
		$code = 'require "' . __DIR__ . '/job.php"; ';
		$client = '$client = new RedisLock\Client(...' . var_export(array_values($argument), true) . '); ';
		$run = __NAMESPACE__ . '\run_job';
		$options = array_slice(explode("\n", trim(getenv('TEST_PHP'))), 1);
		if ($kind === 'phpredis' || $kind === 'predis') {
			// Replace each unwanted extension with a harmless setting, because its -d stays in the list.
			$options = preg_replace(
				$kind === 'predis' ? '/^extension=.*redis(lock)?\.so$/' : '/^extension=.*redislock\.so$/',
				'html_errors=0',
				$options,
			);
			$code .= 'require "' . getenv('TEST_WORK') . '/polyfill/autoload.php"; ';
		}
		putenv('TEST_PHP_EXTRA_ARGS=' . implode(' ', array_map(escapeshellarg(...), $options)));
		// Keep a busy machine from adding faults of Redis to those of the database.
		$settings = $database === null ? [] : ['redislock.connect_timeout' => '30', 'redislock.timeout' => '30'];
		$this->worker = match ($kind) {
			'fpm' => new Fpm("$code $client echo json_encode($run(\$client, json_decode(\$_GET['job'], true)));"),
			'plain', 'laravel', 'symfony' =>
				new Worker("$code require '" . __DIR__ . "/$kind.php';", $argument + compact('database'), $settings),
			default => new Worker("$code $client while (true) { tell($run(\$client, hear())); }"),
		};
	}

	/** Each job gets a new lock, unless it is given a name. */
	public function start(string $task, ?string $name = null, float $wait = 0.0): void
	{
		$name ??= $this->deployment->tag . bin2hex(random_bytes(8));
		$this->tell(['task' => $task, 'name' => $name, 'wait' => $wait]);
	}

	public function tell(array $job): void
	{
		if ($this->worker instanceof Fpm) {
			$this->output = $this->worker->send(['job' => json_encode($job)]);
		} else {
			$this->worker->tell($job);
			$this->output = $this->worker->output();
		}
	}

	public function hasAnswered(): bool
	{
		$streams = [$this->output];
		return stream_select($streams, $none, $none, 0) === 1;
	}

	/** Waits for the job's result, which is a string if it has failed. */
	public function finish(): array|string
	{
		wait_until($this->hasAnswered(...), 'the job ends', 120.0);
		if ($this->worker instanceof Fpm) {
			$text = $this->worker->answer($this->output);
			// Closing is not enough for FPM to take the next request, because our children have copies of the socket.
			stream_socket_shutdown($this->output, STREAM_SHUT_RDWR);
		} else {
			$text = fgets($this->output);
		}
		$answer = json_decode((string) $text, true);
		if ($answer === null && $this->worker instanceof Worker) {
			['status' => $status, 'output' => $rest] = $this->worker->end();
			throw new Exited(preg_replace('/\s+/', ' ', "the worker has exited with $status: $text$rest"), $status);
		}
		if ($answer === null) {
			throw new RuntimeException("the worker has no answer: $text");
		}
		$this->pid ??= $answer['pid'];
		if ($answer['pid'] !== $this->pid) {
			throw new RuntimeException('the worker has been restarted');
		}
		return $answer['result'];
	}

	public function run(string $task): array|string
	{
		$this->start($task);
		return $this->finish();
	}

	public function descriptors(): int
	{
		return count(scandir("/proc/$this->pid/fd")) - 2;
	}
}
