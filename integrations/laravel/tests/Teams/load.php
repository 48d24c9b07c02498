<?php
declare(strict_types=1);

// The models of ReloadTest and ReloadPropertyTest.

namespace RedisLock\Laravel\Tests\Teams;

use Illuminate\Contracts\Database\Eloquent\CastsAttributes;
use Illuminate\Database\Eloquent\Casts\AsArrayObject;
use Illuminate\Database\Eloquent\Casts\AsEncryptedArrayObject;
use Illuminate\Database\Eloquent\Casts\Attribute;
use Illuminate\Database\Eloquent\Model;
use Illuminate\Queue\SerializesAndRestoresModelIdentifiers;
use Illuminate\Queue\SerializesModels;
use Illuminate\Support\Facades\Crypt;
use Illuminate\Support\Facades\DB;

final class Teams
{
	public static function create(): void
	{
		$json = ['pgsql' => 'jsonb', 'mysql' => 'json', 'sqlite' => 'text'][DB::getDriverName()];
		array_map(DB::statement(...), [
			"CREATE TABLE teams (id INT PRIMARY KEY, name TEXT, n INT, version INT, quota $json, options $json, "
				. 'secret TEXT, seen_at TIMESTAMP NULL, cents INT, currency TEXT, owner_id VARCHAR(9))',
			'CREATE TABLE people (id VARCHAR(9) PRIMARY KEY, name TEXT, team_id INT)',
			'CREATE TABLE profiles (id INT PRIMARY KEY, bio TEXT, team_id INT)',
			'CREATE TABLE tags (id INT PRIMARY KEY)',
			'CREATE TABLE tag_team (tag_id INT, team_id INT, weight INT)',
		]);
	}

	public static function fill(): void
	{
		// With the blanks that PostgreSQL and MySQL add to JSON, and PHP does not.
		$rest = '0, 1, \'{"plan": "pro", "seats": 0}\', \'{"a": 1, "b": 2}\', '
			. "'" . Crypt::encryptString('{"pin":1}') . "', '2030-01-01 00:00:00', 100, 'EUR'";
		$rows = [
			'teams' => "(1, 'one', $rest, 'a'), (2, 'two', $rest, NULL)",
			'people' => "('a', 'ann', 1), ('b', 'bob', 1), ('c', 'cy', 2)",
			'profiles' => "(1, 'old', 1)",
			'tags' => '(1), (2)',
			'tag_team' => '(1, 1, 1), (2, 1, 2), (1, 2, 3)',
		];
		DB::transaction(static function () use ($rows): void {
			foreach ($rows as $table => $values) {
				DB::unprepared("DELETE FROM $table");
				DB::unprepared("INSERT INTO $table VALUES $values");
			}
		});
	}

	/** Whether a locking read fails if the row has changed since the snapshot. */
	public static function refusesChangedRows(): bool
	{
		return DB::getDriverName() === 'mysql'
			&& DB::select("SHOW VARIABLES WHERE variable_name = 'innodb_snapshot_isolation' AND value = 'ON'") !== [];
	}
}

class Row extends Model
{
	public $timestamps = false;

	protected $guarded = [];
}

class Team extends Row
{
	protected $casts = [
		'quota' => AsObject::class,
		'options' => AsArrayObject::class,
		'secret' => AsEncryptedArrayObject::class,
		'seen_at' => 'datetime',
	];

	public function people()
	{
		return $this->hasMany(Person::class)->orderBy('name');
	}

	public function owner()
	{
		return $this->belongsTo(Person::class);
	}

	public function profile()
	{
		return $this->hasOne(Profile::class);
	}

	public function card()
	{
		return $this->hasOne(Profile::class)->withDefault(['bio' => 'none']);
	}

	public function draft()
	{
		return $this->hasOne(Profile::class)->whereNotNull('bio');
	}

	public function drafts()
	{
		return $this->hasMany(Profile::class);
	}

	/** It cannot be loaded eagerly. */
	public function planMate()
	{
		return $this->hasOne(Person::class)->where('name', $this->quota->plan);
	}

	public function tags()
	{
		return $this->belongsToMany(Tag::class)->withPivot('weight')->orderBy('id');
	}

	protected function price(): Attribute
	{
		return Attribute::make(
			static fn ($value, array $row) => (object) ['cents' => $row['cents'], 'currency' => $row['currency']],
			static fn (object $price) => (array) $price,
		);
	}

	protected function roster(): Attribute
	{
		return Attribute::get(fn () => $this->people->whereNotNull('id')->pluck('name')->sort()->join(','))
			->shouldCache();
	}
}

class Person extends Row
{
	public $incrementing = false;

	protected $keyType = 'string';

	public function team()
	{
		return $this->belongsTo(Team::class);
	}
}

class Profile extends Row
{
}

class Tag extends Row
{
}

class AsObject implements CastsAttributes
{
	public function get($model, $key, $value, $attributes)
	{
		return json_decode($value);
	}

	public function set($model, $key, $value, $attributes)
	{
		return json_encode($value);
	}
}

/** As packages for queued actions keep their arguments. Its payload has another layout than the object. */
class Arguments
{
	use SerializesAndRestoresModelIdentifiers;

	public function __construct(private array $arguments)
	{
	}

	public function all(): array
	{
		return $this->arguments;
	}

	public function __serialize(): array
	{
		return ['list' => array_map($this->getSerializedPropertyValue(...), $this->arguments)];
	}

	public function __unserialize(array $data): void
	{
		$this->arguments = array_map($this->getRestoredPropertyValue(...), $data['list']);
	}
}

class Wrapper
{
	use SerializesModels;

	public function __construct(private readonly mixed $value)
	{
	}

	public function all(): array
	{
		return [$this->value];
	}
}
