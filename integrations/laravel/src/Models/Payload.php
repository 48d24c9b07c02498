<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Models;

use Illuminate\Contracts\Database\ModelIdentifier;
use Illuminate\Contracts\Encryption\Encrypter;
use Illuminate\Database\Eloquent\Model;
use Illuminate\Queue\Jobs\Job;

/**
 * The models and relations that a job's payload names. Whatever else the job holds does not come from the queue.
 *
 * @internal
 */
final class Payload
{
	public const MAX_ARRAY_DEPTH = 32;

	/** @var array<string, array<string>> the relations of each, by Merge::identity() */
	private array $models = [];

	/** @var array<int, object> holds the objects, so that their ids stay unique */
	private array $visited = [];

	/** @return self|null null: it names no model, or belongs to another job */
	public static function of(Job $queued, object $job): ?self
	{
		$data = $queued->payload()['data'] ?? null;
		$command = $data['command'] ?? null;
		if (!is_string($command) || ($data['commandName'] ?? null) !== $job::class) {
			return null;
		}
		$payload = new self();
		$payload->visit(str_starts_with($command, 'O:') ? $command : app(Encrypter::class)->decrypt($command));
		return $payload->models === [] ? null : $payload;
	}

	public function has(mixed $model): bool
	{
		return isset($this->models[Merge::identity($model)]);
	}

	/** @return array<string> */
	public function relationsOf(Model $model): array
	{
		return array_unique($this->models[Merge::identity($model)] ?? []);
	}

	private function visit(mixed $value, int $depth = 0): void
	{
		if ($value instanceof ModelIdentifier) {
			// @phpstan-ignore function.alreadyNarrowedType (Laravel 11 has no morph aliases here)
			$class = (string) (method_exists($value, 'getClass') ? $value->getClass() : $value->class);
			foreach (is_array($value->id) ? $value->id : [$value->id] as $id) {
				$this->models["$class $id"] = [...$this->models["$class $id"] ?? [], ...$value->relations];
			}
		} elseif (is_string($value)) {
			// A queued closure is a serialized string inside the serialized job. No other class is instantiated.
			if (preg_match('/^[Oa]:\d/', $value) === 1 && str_contains($value, ModelIdentifier::class)) {
				$this->visit(@unserialize($value, ['allowed_classes' => [ModelIdentifier::class]]));
			}
		} elseif (is_array($value)) {
			foreach ($depth < self::MAX_ARRAY_DEPTH ? $value : [] as $item) {
				$this->visit($item, $depth + 1);
			}
		} elseif (is_object($value) && !isset($this->visited[spl_object_id($value)])) {
			$this->visited[spl_object_id($value)] = $value;
			$this->visit((array) $value);
		}
	}
}
