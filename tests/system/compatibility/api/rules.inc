<?php
/*
 * Which differences between two surfaces break a program.
 *
 * A surface maps each public name to an entry, an array that may have:
 *
 *   value        must stay the same; null is unknown
 *   internal     the release promised nothing
 *   public       false for a protected member
 *   parameters, returns, overridable    of a method
 */
declare(strict_types=1);

/** Whether every value of the type $narrow has the type $wide. */
function is_subtype(string $narrow, string $wide, array $surface): bool
{
	$members = fn ($type) => explode('|', preg_replace(['/^\?/', '/\bbool\b/'], ['null|', 'true|false'], $type));
	foreach ($members($narrow) as $member) {
		$accepts = fn ($type) => in_array($type, [$member, 'mixed', 'untyped'], true)
			|| isset($surface["$member is a $type"])
			|| ($type === 'object' && ctype_upper($member[0]))
			|| in_array("$member $type", ['Closure callable', 'array iterable'], true);
		if (array_filter($members($wide), $accepts) === []) {
			return false;
		}
	}
	return true;
}

function method_breaks(array $old, array $new, array $surface): Generator
{
	// PHP refuses to load a user's override or implementation even after a change that callers would not notice.
	$frozen = $old['overridable'];
	if ($frozen && (!$new['overridable'] || $old['public'] !== $new['public'])) {
		yield 'can no longer be overridden as before';
	}
	foreach ($old['parameters'] as $position => $was) {
		$is = $new['parameters'][$position] ?? null;
		if ($was['name'] !== ($is['name'] ?? null)) {
			yield "parameter $was[name] " . ($is === null ? 'is gone' : "became $is[name]");
		} elseif ($frozen ? $was['type'] !== $is['type'] : !is_subtype($was['type'], $is['type'], $surface)) {
			yield "parameter $was[name] was $was[type], is $is[type]";
		} elseif (($frozen || $was['optional']) && $was['default'] !== $is['default']) {
			yield "parameter $was[name] changed its default";
		}
	}
	foreach (array_slice($new['parameters'], count($old['parameters'])) as $added) {
		if ($frozen || !$added['optional']) {
			yield "has the new parameter $added[name]";
		}
	}
	$narrowed = $old['returns'] === 'void' || is_subtype($new['returns'], $old['returns'], $surface);
	if ($frozen ? $old['returns'] !== $new['returns'] : !$narrowed) {
		yield "returned $old[returns], returns $new[returns]";
	}
}

/** @return list<string> */
function breaks(array $released, array $current): array
{
	$breaks = [];
	foreach ($released as $name => $old) {
		if ($old['internal'] ?? false) {
			continue;
		}
		$new = $current[$name] ?? null;
		if ($new === null || ($old['public'] ?? false) && !$new['public']) {
			$breaks[] = "$name: is gone";
		} elseif (isset($old['value'], $new['value']) && $old['value'] !== $new['value']) {
			$breaks[] = "$name: was $old[value], is $new[value]";
		} elseif (isset($old['parameters'])) {
			foreach (method_breaks($old, $new, $current) as $break) {
				$breaks[] = "$name: $break";
			}
		}
	}
	return $breaks;
}
