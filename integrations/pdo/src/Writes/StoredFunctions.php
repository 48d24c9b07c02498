<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Writes;

use RedisLock\Pdo\Dialect\Catalogue;
use RedisLock\Pdo\Sql\CallEffect;
use RedisLock\Pdo\Sql\QueryNames;
use RedisLock\Pdo\Sql\StoredCode;
use RedisLock\Pdo\Table\RawConnection;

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

	/** @var array<string, list<string>>|null the names of Catalogue::views(), by their lower case */
	private ?array $views = null;

	/** @var array<string, true> names that have no stored code, such as keywords and built-in functions */
	private array $plain = [];

	/** @var array<string, CallEffect> by the names in a query. It lasts for one job, because code can be replaced */
	private array $effects = [];

	private ?bool $isReadable = null;

	private int $expiresAt = 0;

	public function __construct(private readonly RawConnection $raw)
	{
	}

	public function nextJob(): void
	{
		$this->effects = [];
		if (hrtime()[0] >= $this->expiresAt || count($this->plain) > self::NAMES_TO_KEEP) {
			$this->forget();
		}
	}

	public function forget(): void
	{
		$this->isReadable = null;
		$this->views = null;
		$this->plain = [];
		$this->effects = [];
		$this->expiresAt = hrtime()[0] + self::SECONDS_TO_KEEP;
	}

	/** Returns null if only the database can tell. */
	public function knownEffect(QueryNames $names): ?CallEffect
	{
		if ($names->hasEscapedName) {
			return CallEffect::Writes;
		}
		if ($this->views === null && $names->words !== []) {
			return null;
		}
		$candidates = $this->candidates($names);
		return $candidates === [[], []] ? CallEffect::Reads : $this->effects[serialize($candidates)] ?? null;
	}

	public function effect(QueryNames $names): CallEffect
	{
		if ($names->words !== []) {
			$this->loadViews();
		}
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
			$this->loadViews();
			$functions = [];
			$views = [];
			foreach ($rows as [$code, $mayWrite, $isView]) {
				$hasFunction = $hasFunction || !$isView;
				$hasHiddenView = $hasHiddenView || ($isView && $code === '');
				$names = QueryNames::inCode($code, $this->raw->driver);
				$writes = $writes || $names->hasEscapedName
					|| ($mayWrite && StoredCode::mayWrite($code, $this->raw->driver));
				$needsCheckFirst = $needsCheckFirst || StoredCode::hindersCheck($code, $this->raw->driver);
				[$called, $read] = $this->candidates($names);
				$functions = [...$functions, ...$called];
				$views = [...$views, ...$read];
			}
			$functions = array_values(array_diff(array_unique($functions), $askedFunctions));
			$views = array_values(array_diff(array_unique($views), $askedViews));
		}
		if (!$hasFunction && !$hasHiddenView && !$writes) {
			// Spare the next jobs this search, which reads the view of every tenant that has one with such a name.
			$this->plain += array_fill_keys($askedFunctions, true);
			$others = static fn (array $spellings): array => array_values(array_diff($spellings, $askedViews));
			$this->views = $askedViews === [] ? $this->views : array_map($others, $this->views ?? []);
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
		// Go through the query's words, because a database can have thousands of views.
		$views = [];
		foreach (array_intersect_key($names->words, $this->views ?? []) as $word => $_) {
			array_push($views, ...$this->views[$word] ?? []);
		}
		$calls = array_diff_key($names->calls, $this->plain);
		return [$calls === [] ? [] : array_map(strval(...), array_keys($calls)), $views];
	}

	public function loadViews(): void
	{
		if ($this->views === null) {
			$views = [];
			foreach ($this->isReadable() ? Catalogue::views($this->raw->pdo()) : [] as $view) {
				$views[strtolower($view)][] = $view;
			}
			$this->views = $views;
		}
	}

	private function isReadable(): bool
	{
		return $this->isReadable ??= Catalogue::isReadable($this->raw->pdo());
	}
}
