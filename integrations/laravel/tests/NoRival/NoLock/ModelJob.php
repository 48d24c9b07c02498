<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\NoRival\NoLock;

use Illuminate\Bus\Batchable;
use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Database\Eloquent\Model;
use Illuminate\Foundation\Queue\Queueable;
use Illuminate\Support\Facades\DB;
use RedisLock\Laravel\Tests\NoRival\Line;
use Throwable;

/** Reports its models as the queue has restored them. */
final class ModelJob implements ShouldQueue
{
	use Batchable;
	use Queueable;

	public const SKIPPED_MIDDLEWARE = 'middleware() of a job that skips it';

	public bool $deleteWhenMissingModels = true;

	/** @param string|null $end "release" or "fail" */
	public function __construct(public mixed $models, public mixed $more = null, public ?string $end = null)
	{
	}

	/** Applications take Eloquent's resolver for the database manager. The package wraps it until a job is at work. */
	public static function askResolver(): array
	{
		$resolver = Model::getConnectionResolver();
		$second = DB::connection('second');
		$resolver->purge('second');
		return [
			$resolver->connection('second') === $second,
			$resolver->getDefaultConnection(),
			$resolver->transactionLevel(),
			$resolver->usingConnection('ledger', static fn () => (new Line())->getConnection()->getName()),
			Line::count(),
		];
	}

	public function middleware(): array
	{
		// The bus gives an empty payload to a job that has not come from a queue.
		$isQueued = ($this->job?->getRawBody() ?? '[]') !== '[]';
		event($isQueued ? 'middleware()' : self::SKIPPED_MIDDLEWARE);
		return [static function (self $job, callable $next): void {
			event('middleware', [self::askResolver()]);
			$next($job);
		}];
	}

	public function handle(): void
	{
		$more = $this->more instanceof self ? $this->more->models : $this->more;
		event('job', [json_encode([$this->models, $more, $this->attempts()])]);
		match ($this->end) {
			'release' => $this->release(),
			'fail' => $this->fail('The order is closed'),
			null => null,
		};
	}

	public function failed(Throwable $problem): void
	{
		event('failed()', [$problem->getMessage()]);
	}
}
