<?php
declare(strict_types=1);

namespace App\Jobs;

use App\EchoClient;
use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Foundation\Queue\Queueable;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Log;
use Illuminate\Support\Facades\Mail;
use Illuminate\Support\Facades\Redis;
use RedisLock\Client;
use RedisLock\Laravel\Fenced;
use RedisLock\LostException;
use Throwable;

/** Loses its lock at once, and works until it is stopped. The renewal thread notices at an arbitrary point. */
final class LosingJob implements ShouldQueue
{
	use Queueable;

	public function __construct(public int $number, public array $steps, public ?float $grace = null)
	{
	}

	public function middleware(): array
	{
		return [(new Fenced("job:$this->number"))->expireAfter(1)->interruptAfter($this->grace ?? 1)];
	}

	public function handle(): void
	{
		if ($this->steps === ['half a mail']) {
			$this->step('mail');
			Mail::getSymfonyTransport()->executeCommand("DATA\r\n", [354]);
		}
		if ($this->steps === ['commit in finally']) {
			DB::beginTransaction();
			DB::table('outcomes')->insert(['number' => $this->number, 'outcome' => 'half']);
		}
		if ($this->steps !== ['nested']) {
			// A nested job has the negated number, and takes away the lock of the outer one.
			app(Client::class)->forceRelease('job:' . abs($this->number));
		}
		while (true) {
			foreach ($this->steps as $step) {
				if ($step === 'swallow') {
					rescue(self::sleep(...), report: false);
					return;
				}
				$this->step($step);
			}
		}
	}

	public function failed(Throwable $problem): void
	{
		Log::info('failed() read ' . Cache::get('bob'));
		Mail::raw('text', fn ($mail) => $mail->to('operator@example.test')->subject('failed'));
		// A library may turn an interruption into an exception of its own, such as QueryException.
		$stopped = $problem instanceof LostException || app('queue.worker')->shouldQuit;
		DB::table('outcomes')->insert([
			'number' => $this->number,
			'outcome' => ($stopped ? 'stopped' : $problem) . ' ' . Cache::get('alice'),
			'pid' => getmypid(),
		]);
	}

	private function step(string $step): void
	{
		match ($step) {
			'database' => DB::transaction(fn () => DB::transaction(fn () => DB::select('SELECT 1'))),
			'open transaction' => DB::transactionLevel() === 0 ? DB::beginTransaction() : DB::select('SELECT 1'),
			'cache' => Cache::putMany(['a' => Cache::get('bob'), 'b' => 2], 100),
			'redis' => Redis::connection('queue')->incr('progress'),
			'mail' => Mail::raw('text', fn ($mail) => $mail->to('loser@example.test')->subject('loser')),
			'socket' => EchoClient::ask('loser'),
			'raw clients' => self::breakConnections(),
			'half a mail' => self::sleep(),
			'commit in finally' => self::sleepAndCommit(),
			'nested' => dispatch_sync(new self(-$this->number, ['raw clients'])),
		};
	}

	/** The worst places for an interruption: Laravel knows of neither the transaction nor the unread replies. */
	private static function breakConnections(): never
	{
		DB::getPdo()->beginTransaction();
		DB::getPdo()->exec('LOCK TABLE outcomes, jobs, failed_jobs');
		foreach (['cache', 'queue'] as $name) {
			$client = Redis::connection($name)->client();
			if ($client instanceof \Redis) {
				$client->multi();
			} else {
				$client->getConnection()->writeRequest($client->createCommand('echo', ['stale']));
			}
		}
		self::sleep();
	}

	private static function sleepAndCommit(): void
	{
		try {
			self::sleep();
		} finally {
			DB::commit();
		}
	}

	private static function sleep(): never
	{
		while (true) {
			usleep(5000);
		}
	}
}
