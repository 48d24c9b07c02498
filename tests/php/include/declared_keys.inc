<?php
/* Compares the keys that scripts use with those that they have declared, as MONITOR shows both. */
declare(strict_types=1);

require_once __DIR__ . '/server.inc';

final class KeyMonitor
{
	private readonly RespConnection $monitor;

	/** @param string $prefix every word that contains it counts as a key */
	public function __construct(private readonly RedisServer $server, private readonly string $prefix)
	{
		$this->monitor = $server->connect();
		$this->monitor->must('MONITOR');
	}

	/**
	 * The helper keys that scripts have used since the last call, by kind: "fence", "details.*", "wake:*" and so on.
	 *
	 * @return array{declared: list<string>, undeclared: list<string>}
	 */
	public function used(): array
	{
		$this->server->connect()->must('ECHO', 'enough');
		$used = ['declared' => [], 'undeclared' => []];
		$declared = [];
		while (!str_contains($line = $this->monitor->read(), '"ECHO" "enough"')) {
			preg_match_all('/"((?:[^"\\\\]++|\\\\.)*+)"/', $line, $match);
			$words = $match[1];
			if (preg_match('/^[\d.]+ \[\d+ lua\]/', $line) !== 1) {
				$declared = str_starts_with($words[0], 'EVAL') ? array_slice($words, 3, (int) $words[2]) : [];
				continue;
			}
			foreach (array_filter($words, fn (string $word) => str_contains($word, $this->prefix)) as $key) {
				$used[in_array($key, $declared, true) ? 'declared' : 'undeclared'][] = self::kind($key);
			}
		}
		return array_map(function (array $kinds): array {
			sort($kinds);
			return array_values(array_unique($kinds));
		}, $used);
	}

	private static function kind(string $key): string
	{
		if (preg_match('/}:redislock:(\w+)(\.|.*:\d+$)?/', $key, $match) !== 1) {
			return 'lock';
		}
		return $match[1] . (isset($match[2]) ? $match[2][0] . '*' : '');
	}
}
