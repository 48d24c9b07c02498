<?php
declare(strict_types=1);

// What happens to the invoice job of the quick starts. Each fault throws if it has not arrived. States trigger them.

namespace RedisLock\Tests\Withdrawals;

use Closure;

require_once __DIR__ . '/Billing.php';

/** For each control, the fault that needs the missing part, and the error that it must leave in the books. */
const REVEALED_BY = [
	'NoLock' => ['two runs overlap', 'overbilled'],
	'NoFence' => ['paused before the commit', 'overbilled'],
	'NoOnce' => ['double dispatch', 'repeated'],
	'FollowUpOnlyIfNew' => ['failed push', 'underbooked'],
	'FollowUpWithoutOnce' => ['follow-up killed after its commit', 'overbooked'],
];

/** A web request comes while the job is at that stage. Then the other steps happen, and the job gets its answer. */
function interrupt_at(Billing $billing, string $stage, array $steps = [], string $answer = 'go'): void
{
	$worker = $billing->holdAt($stage);
	$billing->webRequest();
	foreach ($steps as $step) {
		$step();
	}
	$billing->tell($worker, $answer);
}

function kill_at(Billing $billing, string $stage): void
{
	$billing->kill($billing->holdAt($stage));
	$billing->webRequest();
	$billing->loseLocks();
}

/** The pause outlasts a real lease, so it takes a worker with a short one. */
function pause_at(Billing $billing, string $stage): void
{
	$worker = $billing->holdAt($stage, $billing->startWorker(environment: ['TEST_LEASE' => '2']));
	expect($billing->isLocked(), 'the job has its lock');
	$worker->signal(SIGSTOP);
	$billing->until('the lease has expired', static fn () => !$billing->isLocked());
	$billing->runSecond();
	$worker->signal(SIGCONT);
	$billing->step($worker);
	// That records what it has said.
	$billing->tell($worker, '[]');
}

/** @return array<string, array{0: Closure, 1?: string}> each fault, and what a worker must say of the whole job */
function invoice_faults(Billing $billing): array
{
	$second = $billing->runSecond(...);
	$again = static fn () => $billing->dispatch('first');
	$lose = $billing->loseLocks(...);
	return [
		'web request while pricing' => [static fn () => interrupt_at($billing, 'pricing')],
		'two runs overlap' => [static fn () => interrupt_at($billing, 'pricing', [$second])],
		'double dispatch' => [static fn () => interrupt_at($billing, 'pricing', [$again])],
		'killed while pricing' => [static fn () => kill_at($billing, 'pricing')],
		'killed before the commit' => [static fn () => kill_at($billing, 'BillCustomer commits')],
		'killed after the commit' => [static fn () => kill_at($billing, 'BillCustomer has committed')],
		'paused while pricing' => [static fn () => pause_at($billing, 'pricing'), 'refused'],
		'paused before the commit' => [static fn () => pause_at($billing, 'BillCustomer commits'), 'refused'],
		'lock lost while pricing' => [static fn () => interrupt_at($billing, 'pricing', [$lose, $second]), 'refused'],
		'failed push' => [static fn () => interrupt_at($billing, 'push', answer: 'throw'), 'failed'],
		'follow-up killed after its commit' => [static fn () => kill_at($billing, 'BookInvoice has committed')],
	];
}

/** @return array<string, string> the errors in the books */
function bill_under(Billing $billing, Closure $fault, ?string $control = null): array
{
	$billing->begin($control);
	$fault();
	$billing->drain();
	// The next month's run bills what has come meanwhile.
	$billing->dispatch('last');
	$billing->drain();
	return $billing->findErrors();
}

/** @param Closure(bool, string): void $report */
function invoices(string $framework, Closure $report): void
{
	$billing = new Billing($framework);
	$faults = invoice_faults($billing);
	foreach ($faults as $name => $fault) {
		$errors = bill_under($billing, $fault[0]);
		if (isset($fault[1]) && $billing->said($fault[1]) === 0) {
			$errors[] = "no attempt was $fault[1]";
		}
		$report($errors === [], "$framework, invoices, $name: " . (implode('; ', $errors) ?: 'billed and booked once'));
	}
	foreach (REVEALED_BY as $control => [$name, $error]) {
		$errors = bill_under($billing, $faults[$name][0], $control);
		$report(
			isset($errors[$error]) && !isset($errors['abandoned']),
			"$framework, invoices, $name, the control $control: " . (implode('; ', $errors) ?: 'nothing is wrong'),
		);
	}
}
