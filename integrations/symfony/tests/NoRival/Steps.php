<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\NoRival;

use Closure;
use Doctrine\DBAL\Connection;
use Doctrine\DBAL\LockMode;
use Doctrine\ORM\EntityManagerInterface;
use Doctrine\Persistence\ManagerRegistry;
use DomainException;
use Exception;
use RedisLock\Symfony\Messenger\MessageLock;
use RedisLock\Symfony\Tests\Fence\Shop;
use RedisLock\Symfony\Tests\NoRival\Entity\Account;
use RedisLock\Symfony\Tests\NoRival\Entity\Card;
use RedisLock\Symfony\Tests\NoRival\Entity\Entry;
use RedisLock\Symfony\Tests\NoRival\Entity\Invoice;
use Symfony\Component\Form\Extension\Core\Type\FormType;
use Symfony\Component\Form\FormFactoryInterface;
use Symfony\Component\Messenger\Attribute\AsMessageHandler;
use Symfony\Component\Messenger\MessageBusInterface;
use Symfony\Component\Messenger\Stamp\DispatchAfterCurrentBusStamp;
use Symfony\Component\Messenger\Stamp\TransportNamesStamp;

/** The application's code, which is the same under both kinds of lock. */
final class Steps
{
	public Outcome $outcome;

	/** @var array<string, object> the services that perform further steps, by the name of the step */
	public array $performers = [];

	/** @var list<string> the names of the steps that enclose the current one */
	private array $blocks = [];

	private bool $hasInvalidForm = false;

	public function __construct(
		public readonly Locks $locks,
		public readonly EntityManagerInterface $entities,
		public readonly Connection $db,
		private readonly ManagerRegistry $doctrine,
		private readonly MessageBusInterface $bus,
		private readonly FormFactoryInterface $forms,
	) {
	}

	#[AsMessageHandler]
	public function handle(Job $job, ?MessageLock $lock = null): void
	{
		if ($job instanceof LockedJob) {
			$this->locks->handle($job->lock, $lock, fn () => $this->within('handler', $job->steps));
		} else {
			$this->perform($job->steps);
		}
	}

	/** @param list<Step> $steps */
	public function perform(array $steps): void
	{
		foreach ($steps as $step) {
			($this->outcome->beforeStep)();
			$seen = $this->call($step);
			if ($seen !== null) {
				$this->outcome->trace[] = "$step->name $step->amount: " . json_encode($seen);
			}
			if ($this->hasInvalidForm) {
				return;
			}
		}
	}

	/** @param list<Step> $steps */
	public function runUnder(string $lock, array $steps): void
	{
		try {
			$this->locks->run($lock, function () use ($steps): void {
				$this->within('run', $steps);
				if (!$this->hasInvalidForm) {
					$this->flush();
				}
			});
		} finally {
			$this->hasInvalidForm = false;
		}
	}

	/** @param list<Step> $steps */
	public function within(string $block, array $steps, ?Closure $then = null): void
	{
		$this->blocks[] = $block;
		try {
			$this->perform($steps);
			($this->outcome->beforeStep)();
			$then?->__invoke();
		} finally {
			array_pop($this->blocks);
		}
	}

	private function call(Step $step): mixed
	{
		$around = $this->outcome->aroundNextStep;
		$performer = $this->performers[$step->name] ?? $this;
		if ($around === null || $step->inner !== []) {
			return $performer->{$step->name}($step);
		}
		$this->outcome->aroundNextStep = null;
		return $around(fn () => $performer->{$step->name}($step));
	}

	private function account(Step $step): Account
	{
		return $this->entities->find(Account::class, $step->row);
	}

	private function read(Step $step): array
	{
		return [$this->account($step)->cents, $this->account($step)->name];
	}

	/** It also sees the other worker's account, and so shows when the transaction has taken its snapshot. */
	private function sum(): array
	{
		return $this->db->fetchFirstColumn('SELECT SUM(cents) FROM accounts UNION ALL SELECT COUNT(*) FROM entries');
	}

	private function readInvoice(Step $step): array
	{
		$invoice = $this->entities->find(Invoice::class, $step->row);
		return [$invoice->paid, $invoice->version];
	}

	private function readCard(Step $step): string
	{
		return $this->entities->find(Card::class, $step->row)->number;
	}

	private function list(Step $step): array
	{
		return array_column($this->account($step)->entries->getValues(), 'cents');
	}

	private function fetchJoin(Step $step): int
	{
		// Doctrine would drop a member that has not been saved yet.
		$this->flush();
		$query = 'SELECT a, e FROM ' . Account::class . " a LEFT JOIN a.entries e WHERE a.id = $step->row";
		return count($this->entities->createQuery($query)->getSingleResult()->entries);
	}

	private function reference(Step $step): void
	{
		$this->entities->getReference(Account::class, $step->row);
	}

	private function refresh(Step $step): void
	{
		$this->flush();
		$this->entities->refresh($this->account($step));
	}

	/** Writes while it iterates over a result, and then frees its memory. */
	private function export(Step $step): void
	{
		foreach ($this->entities->createQuery('SELECT i FROM ' . Invoice::class . ' i')->toIterable() as $invoice) {
			$this->db->insert('audit', ['line' => "export $step->amount of $invoice->id"]);
		}
		$this->flush();
		$this->entities->clear();
	}

	private function change(Step $step): void
	{
		$this->account($step)->cents += $step->amount;
	}

	private function changeCard(Step $step): void
	{
		$this->entities->find(Card::class, $step->row)->number .= $step->amount;
	}

	private function flush(): void
	{
		$this->entities->flush();
	}

	private function save(Step $step): void
	{
		$this->change($step);
		$this->flush();
	}

	private function sql(Step $step): int
	{
		return $this->db->executeStatement('UPDATE accounts SET visits = visits + 1 WHERE id = ?', [$step->row]);
	}

	private function add(Step $step): void
	{
		$this->account($step)->entries->add($entry = new Entry($this->account($step), $step->amount));
		$this->entities->persist($entry);
	}

	private function remove(Step $step): bool
	{
		$entries = $this->account($step)->entries;
		return $entries->removeElement($entries->first());
	}

	private function clear(Step $step): void
	{
		$this->account($step)->entries->clear();
	}

	private function rowLock(Step $step): int
	{
		return $this->entities->wrapInTransaction(function () use ($step): int {
			$this->flush();
			$account = $this->entities->find(Account::class, $step->row, LockMode::PESSIMISTIC_WRITE);
			return $account->cents -= $step->amount;
		});
	}

	private function rollBack(Step $step): void
	{
		$this->db->beginTransaction();
		try {
			$this->sql($step);
		} finally {
			$this->db->rollBack();
		}
	}

	/** The usual edit action. A controller answers an invalid form with its page, and other code throws. */
	private function form(Step $step): bool
	{
		$this->flush();
		$form = $this->forms->createBuilder(FormType::class, $this->account($step))->add('name')->getForm();
		if ($form->submit(['name' => $step->amount % 2 === 0 ? 'far too long' : "name $step->amount"])->isValid()) {
			return true;
		}
		if ($this->blocks !== ['controller', 'run']) {
			throw new DomainException('The form is invalid.');
		}
		$this->hasInvalidForm = true;
		return false;
	}

	private function pay(Step $step): void
	{
		$this->outcome->payments[] = "account $step->row: $step->amount";
		$this->add($step);
		$this->flush();
	}

	private function payInvoice(Step $step): void
	{
		$invoice = $this->entities->find(Invoice::class, $step->row);
		if ($invoice->paid === 0) {
			$this->outcome->payments[] = "invoice $step->row";
			$invoice->paid = $step->amount;
			$invoice->account->cents -= $step->amount;
			$this->flush();
		}
	}

	private function checkVersion(Step $step): int
	{
		$version = $this->db->fetchOne('SELECT version FROM invoices WHERE id = ?', [$step->row]);
		return $this->entities->find(Invoice::class, $step->row, LockMode::OPTIMISTIC, $version)->paid;
	}

	private function send(Step $step): void
	{
		$this->bus->dispatch(new Job([new Step('audit', 1, $step->amount)]), [new TransportNamesStamp('later')]);
	}

	private function sendLocked(Step $step): void
	{
		$job = new LockedJob([new Step('audit', 1, $step->amount)], "account:$step->row");
		$this->bus->dispatch($job, [new TransportNamesStamp('later')]);
	}

	private function defer(Step $step): void
	{
		$this->note('deferred in once()', in_array('once', $this->blocks, true));
		$this->note('deferred in run()', in_array('run', $this->blocks, true));
		$stamps = [new TransportNamesStamp('later'), new DispatchAfterCurrentBusStamp()];
		$this->bus->dispatch(new Job([new Step('mail', 1, $step->amount)]), $stamps);
	}

	private function audit(Step $step): void
	{
		$this->db->insert('audit', ['line' => "follow-up $step->amount"]);
	}

	private function mail(Step $step): void
	{
		$this->outcome->mails[] = "mail $step->amount";
	}

	private function failOnce(Step $step): void
	{
		if (!isset($this->outcome->failedSteps[$step->amount])) {
			$this->outcome->failedSteps[$step->amount] = true;
			throw new DomainException('A service has timed out.');
		}
	}

	/** A callback throws before it has changed anything, and its caller goes on. */
	private function decline(Step $step): ?bool
	{
		if (array_intersect($this->blocks, ['transaction', 'once']) !== []) {
			return null;
		}
		$this->flush();
		try {
			$this->locks->run("inner:$step->amount", function () use ($step): never {
				throw new DomainException("{$this->account($step)->cents} cents are not enough.");
			});
		} catch (DomainException) {
		}
		return $this->entities->isOpen();
	}

	private function transaction(Step $step): void
	{
		$this->entities->wrapInTransaction(fn () => $this->within('transaction', $step->inner));
	}

	/** Optional work, after whose failure the program goes on as the manual advises. */
	private function attempt(Step $step): bool
	{
		$this->flush();
		try {
			$this->within('attempt', $step->inner);
			return true;
		} catch (Exception $problem) {
			if (Shop::cause($problem) !== 'DomainException') {
				throw $problem;
			}
			$this->doctrine->resetManager();
			return false;
		}
	}

	private function once(Step $step): bool
	{
		$this->note('duplicate of once()', in_array("once $step->amount: true", $this->outcome->trace, true));
		if (in_array('once', $this->blocks, true)) {
			// A nested call does this by itself, as the manual says.
			$this->flush();
		}
		return $this->locks->once("step:$step->amount", fn () => $this->within('once', $step->inner));
	}

	private function run(Step $step): void
	{
		$this->note('run() in a transaction', array_intersect($this->blocks, ['transaction', 'once']) !== []);
		$this->runUnder("inner:$step->amount", $step->inner);
	}

	private function dispatch(Step $step): void
	{
		$this->bus->dispatch(new LockedJob($step->inner, "inner:$step->amount"));
	}

	/** The callback of a scheduled task, whose message has no lock. */
	private function task(Step $step): void
	{
		$this->runUnder('billing', $step->inner);
	}

	private function note(string $situation, bool $isMet): void
	{
		if ($isMet) {
			$this->outcome->situations[$situation] = true;
		}
	}
}
