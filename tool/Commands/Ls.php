<?php
declare(strict_types=1);

namespace RedisLock\Tool\Commands;

use RedisLock\Tool\Application;
use RedisLock\Tool\Arguments;
use RedisLock\Tool\Command;
use RedisLock\Tool\Context;
use RedisLock\Tool\ExitCode;
use RedisLock\Tool\LockState;
use RedisLock\Tool\Option;
use RedisLock\Tool\Stop;
use RedisLock\Tool\Text;

final class Ls extends Command
{
	public function name(): string
	{
		return 'ls';
	}

	public function summary(): string
	{
		return 'list the locks: who holds them, for how long, whether somebody waits';
	}

	public function usage(): string
	{
		return '[OPTION]… [PATTERN]';
	}

	public function description(): string
	{
		return <<<'TEXT'
			Lists the locks whose name matches PATTERN (* ? [a-z], as in Redis; quote it for the shell). Without PATTERN it
			lists all locks. It uses SCAN, never KEYS, so it does not block the server. Locks that appear or disappear
			meanwhile may be missing.

			OWNER is the beginning of the token's SHA-256. One owner always shows as the same text, and nobody can release a
			lock with it. Of a shared lock or a semaphore it says how many permits are in use (a reader has one); inspect shows
			who holds them.
			LEFT is the rest of the lease by the server's clock. WAITING: somebody waits in the queue.
			HOLDER is the host, process id, time since the acquisition and label, if the holder stored them.
			TEXT;
	}

	public function options(): array
	{
		return [
			new Option('limit', 'N', 'stop after so many locks, 0: never (1000)', 'n'),
			new Option('held', null, 'only locks that somebody holds'),
			new Option('waiting', null, 'only locks that somebody waits for'),
		];
	}

	public function exitCodes(): array
	{
		return [ExitCode::UNAVAILABLE => 'Redis could not be reached or answered with an error; or a master of a cluster failed, and its locks are missing'];
	}

	public function run(Arguments $arguments, Context $context): int
	{
		$words = $arguments->take(0, 1, 'ls ' . $this->usage());
		$limit = $arguments->whole('limit', 1000, 0, 100000000);
		$reader = $context->reader();
		$found = [];
		$more = false;
		$batch = [];
		foreach ($reader->names($words[0] ?? '*') as $name) {
			if ($limit > 0 && count($found) + count($batch) >= $limit) {
				// Of those in hand some may be gone by now, or not wanted.
				array_push($found, ...$this->wanted($reader->states($batch), $arguments));
				$batch = [];
				if (count($found) >= $limit) {
					$more = true;
					break;
				}
			}
			$batch[] = $name;
			if (count($batch) === 200) {
				array_push($found, ...$this->wanted($reader->states($batch), $arguments));
				$batch = [];
			}
		}
		array_push($found, ...$this->wanted($reader->states($batch), $arguments));
		usort($found, fn (LockState $a, LockState $b) => strnatcmp($a->name, $b->name));
		$this->show($found, $context);
		foreach ($reader->failed as $address => $problem) {
			$context->out->note("$address: {$problem->getMessage()}");
		}
		if ($more) {
			$context->out->note("there are more than $limit: --limit 0 shows all, a pattern shows fewer");
		}
		$reader->gap === null || throw new Stop(
			'this list is not complete: a master of the cluster failed, and its locks are missing',
			Application::exitCode($reader->gap),
		);
		return ExitCode::OK;
	}

	/** @param list<LockState> $states @return list<LockState> */
	private function wanted(array $states, Arguments $arguments): array
	{
		return array_values(array_filter($states, fn (LockState $state) => ($state->held() || $state->reserved || ($state->nodes ?? 0) > 0)
			&& ($state->held() || !$arguments->has('held')) && ($state->waiters || !$arguments->has('waiting'))));
	}

	/** @param list<LockState> $states */
	private function show(array $states, Context $context): void
	{
		$out = $context->out;
		foreach ($out->json ? $states : [] as $state) {
			$out->json($state->forJson());
		}
		if ($out->json) {
			return;
		}
		if ($states === []) {
			$out->note('no lock with the prefix "' . Text::printable($context->prefix) . "\" matches$context->hint");
			return;
		}
		$quorum = $context->isQuorum();
		$hasHolders = array_filter($states, fn (LockState $state): bool => $state->holder() !== '') !== [];
		$rows = array_map(fn (LockState $state) => [
			Text::printable($state->name),
			$out->terminal->paint($state->word(), $state->held() ? 'green' : 'yellow'),
			...($quorum ? ["$state->nodes/" . count($context->servers())] : []),
			$state->owner() ?? '-',
			Text::duration($state->remaining),
			(string) ($state->fence ?? '-'),
			$state->waiters ? $out->terminal->paint('yes', 'yellow') : 'no',
			...($hasHolders ? [$state->holder() ?: '-'] : []),
		], $states);
		$out->table(['NAME', 'STATE', ...($quorum ? ['NODES>'] : []), 'OWNER', 'LEFT>', 'FENCE>', 'WAITING', ...($hasHolders ? ['HOLDER'] : [])], $rows);
	}
}
