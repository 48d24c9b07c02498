<?php
declare(strict_types=1);

namespace RedisLock\Tool\Commands;

use RedisLock\Tool\Redis\Context;
use RedisLock\Tool\Redis\QuorumNode;
use RedisLock\Tool\Support\Arguments;
use RedisLock\Tool\Support\ExitCode;
use RedisLock\Tool\Support\Option;
use RedisLock\Tool\Support\UsageError;

final class QuorumInit extends Command
{
	public function name(): string
	{
		return 'quorum-init';
	}

	public function summary(): string
	{
		return 'put the nodes of a new quorum into service';
	}

	public function usage(): string
	{
		return '[OPTION]…';
	}

	public function description(): string
	{
		return <<<'TEXT'
			Run this once, before you use a new quorum. A new node is normally quarantined for three minutes,
			because redislock cannot tell it from a node that restarted and lost its locks. This command skips
			the quarantine. Only run it if nothing has used these servers with this prefix in the last three
			minutes.

			The command shows the state of every node and asks for confirmation. All nodes must be reachable,
			separate servers without replicas, and none of them may be in service yet.

			Do NOT use it to restore or replace a node of a quorum that is in use. That node rejoins
			automatically when its quarantine ends.
			TEXT;
	}

	public function options(): array
	{
		return [new Option('yes', null, 'do not ask for confirmation', 'y')];
	}

	public function exitCodes(): array
	{
		return [
			ExitCode::NO => 'nothing was changed, because a node does not meet the requirements or you did not confirm',
		];
	}

	public function run(Arguments $arguments, Context $context): int
	{
		$arguments->take(0, 0, 'quorum-init ' . $this->usage());
		$context->isQuorum() || throw new UsageError(
			'a quorum needs at least three servers, for example --servers redis://a,redis://b,redis://c',
		);
		if (!$arguments->has('yes') && !$context->out->terminal->canAsk()) {
			throw new UsageError('cannot ask for confirmation without a terminal. Pass --yes if you are sure');
		}
		$nodes = QuorumNode::all($context);
		$problems = QuorumNode::problems($nodes);
		$this->show($nodes, $context);
		if ($problems !== []) {
			array_map($context->out->note(...), $problems);
			return $this->end($nodes, false, 'nothing was changed', $context);
		}
		$question = "Continue only if no process has held a lock with the prefix \"{$context->prefix}\" on these "
			. "servers in the last three minutes.";
		if (!$arguments->has('yes') && !$context->out->terminal->confirm($question, 'initialize')) {
			return $this->end($nodes, false, 'nothing was changed because you did not confirm', $context);
		}
		$context->client()->initializeQuorum();
		$nodes = QuorumNode::all($context);
		return $this->end($nodes, true, count($nodes) . ' nodes are in service', $context);
	}

	/** @param list<QuorumNode> $nodes */
	private function show(array $nodes, Context $context): void
	{
		$context->out->table(
			['NODE', 'VERSION', 'ROLE', 'LOCKS>', 'STATE'],
			array_map(
				fn (QuorumNode $node) => [
					$node->address,
					$node->version,
					$node->role,
					$node->locks === null ? '-' : "$node->locks",
					$node->words(),
				],
				$nodes,
			),
		);
	}

	/** @param list<QuorumNode> $nodes */
	private function end(array $nodes, bool $done, string $what, Context $context): int
	{
		$context->out->json(
			[
				'initialized' => $done,
				'text' => $what,
				'nodes' => array_map(fn (QuorumNode $node) => $node->forJson(), $nodes),
			],
		);
		$context->out->line($what);
		return $done ? ExitCode::OK : ExitCode::NO;
	}
}
