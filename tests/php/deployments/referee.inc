<?php
/* The safety rules, for every kind of lock on every deployment. */
declare(strict_types=1);

/**
 * @param array $records of Hold, from all processes
 * @param Closure(array): bool $mayBeLost whether a failover may have lost that grant. Its fence counts all the same
 * @return list<string> the broken rules
 */
function judge(array $records, Closure $mayBeLost): array
{
	$byName = $broken = [];
	foreach ($records as $record) {
		foreach ($record['fences'] as $name => $fence) {
			$byName[$name][] = ['fence' => $fence] + $record;
		}
	}
	foreach ($byName as $name => $holds) {
		$reliable = array_filter($holds, fn (array $hold) => !$mayBeLost($hold));
		foreach ($holds as $i => $hold) {
			$at = $hold['from'];
			$inside = array_filter($reliable, fn (array $other) => $other['from'] <= $at && $at < $other['until']);
			if ($inside !== [] && count($inside) > min(array_column($inside, 'limit'))) {
				$broken["exclusion $name"] ??= 'exclusion: ' . json_encode(array_values($inside));
			}
			foreach (array_diff_key($holds, [$i => true]) as $other) {
				$earlier = $other['from'] < $hold['asked'];
				if ($other['fence'] === $hold['fence'] || ($earlier && $other['fence'] > $hold['fence'])) {
					$broken["fence $name"] ??= 'fence order: ' . json_encode([$other, $hold]);
				}
			}
		}
	}
	return array_values($broken);
}
