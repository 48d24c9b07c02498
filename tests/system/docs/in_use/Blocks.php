<?php

declare(strict_types=1);

/** The code blocks of docs/operations, and what tests each of them. A block is named by a text that only it has. */
final class Blocks
{
	private const NEW_SERVER = '# redis.conf of a new server';

	/** Each function in the files stock_*.php, and the blocks that it gets as its arguments. */
	public const SCENES = [
		'new_server' => [self::NEW_SERVER, '@redis.example.com', 'redislock doctor'],
		'server_with_data' => ['CONFIG SET appendonly', 'aof_rewrite_scheduled', 'ACL SETUSER app'],
		'stock_sentinels' => [self::NEW_SERVER, 'down-after-milliseconds', 'sentinel auth-pass', '?sentinel='],
		'stock_cluster' => [self::NEW_SERVER, 'cluster-node-timeout', '&seed=node3', '&replicas=1'],
		'stock_quorum' => ['redis://10.0.0.1'],
		'idle_postgresql' => ['SESSION_USER SET idle_in_transaction'],
		'stock_mariadb' => ['SET GLOBAL idle_transaction_timeout', 'tcp_keepalive_interval'],
		'systemd_unit' => ['[Service]'],
		'stock_supervisor' => ['[program:worker]'],
		'stock_fpm' => ['process_control_timeout', 'redislock.timeout'],
		'stock_prometheus' => ['redislock.stats_groups'],
		'upgraded_extension' => ['new=/usr/local/lib/redislock-'],
		'upgraded_packages' => ['composer require --no-update', 'scripts/composer-packages', 'composer config --unset'],
	];

	/** The blocks that another program runs, apart from those with a note. */
	private const ELSEWHERE = [
		'min-replicas-to-write' => 'tests/system/docs/in_use/scenes.php',
		'ACL SETUSER locks' => 'tests/system/docs/in_use/scenes.php',
		'CLIENT PAUSE' => 'tests/system/docs/planned_failover.php',
		'scripts/release' => 'tests/system/package/fresh-root',
		'FROM php:8.4-fpm' => 'tests/system/package/image',
		'pecl uninstall' => 'tests/system/package/pecl',
	];

	/** The notes with which docs/run.php, package/fresh-root and pdo's DocsSqlTest find their blocks. */
	private const NOTES = '/^<!-- (test: (run|crontab)|fresh root: .+) -->$/m';

	private const SQL_NOTE = '/^<!-- sql on (pgsql|mysql|sqlite)/m';

	/** @var array<string, array{language: string, code: string, before: string}> by page and line */
	private array $all = [];

	public function __construct(string $docs)
	{
		foreach (glob("$docs/operations/*.md") as $page) {
			$text = file_get_contents($page);
			$flags = PREG_SET_ORDER | PREG_OFFSET_CAPTURE;
			preg_match_all('/^( *)(`{3,}|~{3,}) *(\w*)[^\n]*\n(.*?)^\1\2/ms', $text, $found, $flags);
			$end = 0;
			foreach ($found as [[$whole, $start], [$indent], , [$language], [$code]]) {
				$line = substr_count($text, "\n", 0, $start) + 1;
				// Keep the last paragraph, together with the notes that follow it.
				$paragraphs = preg_split('/\n\n(?!<!--)/', trim(substr($text, $end, $start - $end)));
				$this->all[basename($page) . ":$line"] = [
					'language' => $language,
					'code' => preg_replace("/^$indent/m", '', $code),
					'before' => end($paragraphs),
				];
				$end = $start + strlen($whole);
			}
		}
	}

	public function find(string $text): string
	{
		return $this->all[$this->place($text)]['code'];
	}

	/** @return list<string> the places of the blocks that nothing runs, and that the reader is not warned of */
	public function unmarked(): array
	{
		$texts = [...array_merge(...array_values(self::SCENES)), ...array_keys(self::ELSEWHERE)];
		$unmarked = [];
		foreach (array_diff_key($this->all, array_flip(array_map($this->place(...), $texts))) as $place => $block) {
			$isRun = ($block['language'] === 'php' && !str_contains($block['before'], '<!-- test: skip'))
				|| preg_match(self::NOTES, $block['before'])
				|| (str_starts_with($place, 'database.md:') && preg_match(self::SQL_NOTE, $block['before']));
			if (!$isRun && !str_contains(preg_replace('/<!--.*?-->/s', '', $block['before']), 'untested')) {
				$unmarked[] = $place;
			}
		}
		return $unmarked;
	}

	private function place(string $text): string
	{
		$places = array_keys(array_filter($this->all, fn (array $block) => str_contains($block['code'], $text)));
		if (count($places) !== 1) {
			throw new RuntimeException("Blocks.php needs one block with \"$text\", and finds " . json_encode($places));
		}
		return $places[0];
	}
}
