<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Support;

use PHPUnit\Framework\Attributes\DataProvider;
use PHPUnit\Framework\TestCase;

/** Runs a table of stories. Story explains their steps. */
abstract class StoryTestCase extends TestCase
{
	protected const ALL = 'pgsql mysql sqlite';

	/** On SQLite, no successor can claim while a transaction has written. */
	protected const SERVERS = 'pgsql mysql';

	/** @return iterable<string, list<string|list<string>>> by title: the drivers, and then the steps */
	abstract protected static function stories(): iterable;

	public static function cases(): iterable
	{
		foreach (static::stories() as $title => $story) {
			foreach (explode(' ', $story[0]) as $driver) {
				yield "$driver: $title" => [$driver, array_slice($story, 1)];
			}
		}
	}

	protected function tearDown(): void
	{
		// Close the story's sessions. A claim keeps its rejection, whose trace can refer back to the story.
		gc_collect_cycles();
	}

	#[DataProvider('cases')]
	public function testStory(string $driver, array $steps): void
	{
		$story = new Story(Server::fresh($driver));
		try {
			$this->assertSame($steps, $story->tell($steps));
		} finally {
			$story->close();
		}
	}
}
