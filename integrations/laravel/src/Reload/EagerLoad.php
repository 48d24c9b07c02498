<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Reload;

use Illuminate\Database\Eloquent\Model;

/**
 * The members that one eager load has given to each of its owners. A job without a lock never asks for them, so they
 * are kept in one text. An array for each owner would take more memory than the owner itself.
 *
 * @internal
 */
final class EagerLoad
{
	/** A line for each owner, with its object ID, its row and its members. A member of an earlier load begins with "!". */
	private string $text = '';

	/** @var array<int, string>|null the members by their owner's object ID */
	private ?array $byObject = null;

	/**
	 * @param array<string, mixed> $members by identity
	 * @param array<string, mixed> $earlier those of the owner's earlier loads
	 */
	public function add(Model $owner, array $members, array $earlier): void
	{
		$this->text .= spl_object_id($owner) . ' ' . urlencode(RowKey::identity($owner)) . ' ';
		foreach ($members + $earlier as $identity => $_) {
			$this->text .= (isset($members[$identity]) ? '' : '!') . urlencode($identity) . ',';
		}
		$this->text .= "\n";
	}

	/**
	 * @param Model $owner one that was added. Another model could have the object ID of an owner that has been freed
	 * @return array<string, bool> as members()
	 */
	public function of(Model $owner): array
	{
		if ($this->byObject === null) {
			preg_match_all('/^(\d+) \S* (.*)/m', $this->text, $lines);
			$this->byObject = array_combine(array_map(intval(...), $lines[1]), $lines[2]);
		}
		return self::members($this->byObject[spl_object_id($owner)]);
	}

	/** @return array<string, string> by the owner's identity: an argument for members() */
	public function byRow(): array
	{
		preg_match_all('/^\d+ (\S*) (.*)/m', $this->text, $lines);
		return array_combine(array_map(urldecode(...), $lines[1]), $lines[2]);
	}

	/** @return array<string, bool> by identity: whether the last load had that row too */
	public static function members(string $list): array
	{
		$members = [];
		foreach (explode(',', $list, -1) as $member) {
			$members[urldecode(ltrim($member, '!'))] = $member[0] !== '!';
		}
		return $members;
	}
}
