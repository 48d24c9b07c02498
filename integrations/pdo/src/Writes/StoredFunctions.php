<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Writes;

use RedisLock\Pdo\Dialect\Catalogue;
use RedisLock\Pdo\Sql\CallEffect;
use RedisLock\Pdo\Sql\QueryNames;
use RedisLock\Pdo\Sql\StoredCode;
use RedisLock\Pdo\Table\RawConnection;
use WeakMap;

/**
 * Finds out whether a query runs a stored function that may write, directly or through other functions and views.
 *
 * @internal
 */
final class StoredFunctions
{
	/** Another session can create a view, or a function with the name of a built-in one. */
	private const SECONDS_TO_KEEP = 60;

	private const NAMES_TO_KEEP = 2000;

	/** @var array<string, array<string, string>> the results of Catalogue::views(), by their lower case */
	private array $views = [];

	/** @var array<string, true>|null the names about which we have asked it, or null if $views is complete */
	private ?array $asked = [];

	/** @var array<string, true> names that have no stored code, such as keywords and built-in functions */
	private array $plain = [];

	/** @var array<string, CallEffect> by the names in a query. It lasts for one job, because code can be replaced */
	private array $effects = [];

	/** @var WeakMap<QueryNames, true> those of the queries that have only plain names */
	private WeakMap $plainQueries;

	private ?bool $isReadable = null;

	private ?bool $hasFunctions = null;

	private int $expiresAt = 0;

	public function __construct(private readonly RawConnection $raw)
	{
		$this->plainQueries = new WeakMap();
	}

	public function nextJob(): void
	{
		$this->effects = [];
		if (hrtime()[0] >= $this->expiresAt || count($this->plain) + count($this->asked ?? []) > self::NAMES_TO_KEEP) {
			$this->forget();
		}
	}

	public function forget(): void
	{
		$this->isReadable = null;
		$this->hasFunctions = null;
		$this->views = [];
		$this->asked = [];
		$this->plain = [];
		$this->plainQueries = new WeakMap();
		$this->effects = [];
		$this->expiresAt = hrtime()[0] + self::SECONDS_TO_KEEP;
	}

	/** Returns null if only the database can tell. */
	public function knownEffect(QueryNames $names): ?CallEffect
	{
		if (isset($this->plainQueries[$names])) {
			return CallEffect::Reads;
		}
		if ($names->hasEscapedName) {
			return CallEffect::Writes;
		}
		if ($this->unknown($names->sources) !== []) {
			return null;
		}
		$candidates = $this->candidates($names);
		if ($candidates !== [[], []]) {
			return $this->effects[serialize($candidates)] ?? null;
		}
		$this->plainQueries[$names] = true;
		return CallEffect::Reads;
	}

	public function effect(QueryNames $names): CallEffect
	{
		$this->findViews($names->sources);
		$effect = $this->knownEffect($names);
		if ($effect === null) {
			$candidates = $this->candidates($names);
			$effect = $this->follow(...$candidates);
			$this->effects = array_slice($this->effects, -self::NAMES_TO_KEEP) + [serialize($candidates) => $effect];
		}
		return $effect;
	}

	/**
	 * @param list<string> $functions
	 * @param list<string> $views
	 */
	private function follow(array $functions, array $views): CallEffect
	{
		if (!$this->isReadable()) {
			return CallEffect::Writes;
		}
		$writes = false;
		$hasFunction = false;
		$hasHiddenView = false;
		$needsCheckFirst = false;
		$askedFunctions = [];
		$askedViews = [];
		while ($functions !== [] || $views !== []) {
			$askedFunctions = [...$askedFunctions, ...$functions];
			$askedViews = [...$askedViews, ...$views];
			$rows = Catalogue::code($this->raw->pdo(), $functions, $views);
			if ($rows === []) {
				$this->plain += array_fill_keys($functions, true);
				break;
			}
			// No rollback undoes what these write.
			$needsCheckFirst = $needsCheckFirst || preg_grep('/^(setval$|dblink)/', $functions) !== [];
			$used = [];
			$sources = [];
			foreach ($rows as [$code, $mayWrite, $isView, $database]) {
				$hasFunction = $hasFunction || !$isView;
				$hasHiddenView = $hasHiddenView || ($isView && $code === '');
				$names = $used[] = QueryNames::inCode($code, $this->raw->driver, $database);
				$sources += $names->sources;
				$writes = $writes || $names->hasEscapedName
					|| ($mayWrite && StoredCode::mayWrite($code, $this->raw->driver));
				$needsCheckFirst = $needsCheckFirst || StoredCode::hindersCheck($code, $this->raw->driver);
			}
			$this->findViews($sources);
			$functions = [];
			$views = [];
			foreach ($used as $names) {
				[$called, $read] = $this->candidates($names);
				$functions = [...$functions, ...$called];
				$views = [...$views, ...$read];
			}
			$functions = array_values(array_diff(array_unique($functions), $askedFunctions));
			$views = array_values(array_diff(array_unique($views), $askedViews));
		}
		// A view whose code is hidden is harmless if there is no function that it could call.
		$hasHiddenView = $hasHiddenView && ($this->hasFunctions ??= Catalogue::hasFunctionsOnMySql($this->raw->pdo()));
		if (!$hasFunction && !$hasHiddenView && !$writes) {
			// Spare the next jobs this search, which reads the view of every tenant that has one with such a name.
			$this->plain += array_fill_keys($askedFunctions, true);
			foreach ($askedViews as $view) {
				unset($this->views[strtolower($view)][$view]);
			}
		}
		return match (true) {
			!$writes => $hasHiddenView ? CallEffect::HiddenView : CallEffect::Reads,
			$needsCheckFirst => CallEffect::WritesAfterCheck,
			default => CallEffect::Writes,
		};
	}

	/** @return array{list<string>, list<string>} the functions and the views that need a closer look */
	private function candidates(QueryNames $names): array
	{
		$views = [];
		foreach ($this->views === [] ? [] : $names->sources as $name => $_) {
			array_push($views, ...array_values($this->views[strtolower("$name")] ?? []));
		}
		$calls = array_diff_key($names->calls, $this->plain);
		return [$calls === [] ? [] : array_map(strval(...), array_keys($calls)), $views];
	}

	/** For a transaction of MySQL, in which we cannot ask by name. */
	public function loadAllViews(): void
	{
		if ($this->asked !== null) {
			$this->addViews(Catalogue::allViewsOfMySql($this->raw->pdo()), isComplete: true);
		}
	}

	/** @param array<string, true> $names */
	private function findViews(array $names): void
	{
		$unknown = $this->unknown($names);
		if ($unknown !== []) {
			$list = array_map(strval(...), array_keys($unknown));
			[$views, $isComplete] = $this->isReadable() ? Catalogue::views($this->raw->pdo(), $list) : [[], true];
			$this->asked = $unknown + ($this->asked ?? []);
			$this->addViews($views, $isComplete);
		}
	}

	/** @param list<string> $views */
	private function addViews(array $views, bool $isComplete): void
	{
		foreach ($views as $view) {
			$this->views[strtolower($view)][$view] = $view;
		}
		if ($isComplete) {
			$this->asked = null;
		}
	}

	/**
	 * @param array<string, true> $names
	 * @return array<string, true> those that only the database can tell from views
	 */
	private function unknown(array $names): array
	{
		return $this->asked === null ? [] : array_diff_key($names, $this->asked);
	}

	private function isReadable(): bool
	{
		return $this->isReadable ??= Catalogue::isReadable($this->raw->pdo());
	}
}
