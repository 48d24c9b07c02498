<?php
/* One incident on one deployment, while every kind of lock is in use. */
declare(strict_types=1);

require_once __DIR__ . '/../include/process.inc';
require_once __DIR__ . '/deployments.inc';
require_once __DIR__ . '/referee.inc';
require_once __DIR__ . '/workers.inc';

final class Scene
{
	private readonly bool $outage;
	/** Of the locks that are held throughout. An outage lasts longer; any other incident is over much sooner. */
	private readonly float $ttl;
	private array $cells = [];
	private array $problems = [];
	/** @var array<string, Worker> */
	private array $oldWorkers = [];

	public function __construct(private Deployment $deployment, private string $incident, array $kinds)
	{
		$this->outage = in_array($incident, ['kill', 'hang'], true);
		$this->ttl = $this->outage ? 10.0 : 20.0;
		foreach ($kinds as $kind) {
			array_push($this->cells, "$kind/plain", "$kind/renewFor");
		}
	}

	/** @return list<string> the broken rules */
	public function run(Closure $onStarted): array
	{
		$tags = $this->deployment->tags;
		$this->oldWorkers = ['a busy worker' => $this->start('probe', $tags, true)];
		$idle = $this->start('probe', $tags, false);
		$this->report('before the incident', $idle->ask(30.0) + $this->oldWorkers['a busy worker']->ask(30.0));
		$contenders = array_map(fn ($seed) => $this->start('contend', $this->cells, $tags, $seed), range(0, PERMITS));
		$holders = $this->startHolders();
		array_map(fn (Worker $worker) => $worker->hear(), [...$contenders, ...$holders]);
		$onStarted();
		sleep(2);

		$began = moment();
		$this->causeIncident();
		$this->waitForNewProcess();
		$recovered = moment();
		// Without a call it cannot learn anything, so it gets its second as a wait.
		$idle->tell(1.0);
		sleep(1);
		array_map(fn (Worker $worker) => $worker->tell(0.0), $this->oldWorkers);
		foreach ($this->oldWorkers + ['an idle worker' => $idle] as $who => $worker) {
			$this->report("$who, 1 s after a new process", $worker->hear());
		}
		$this->oldWorkers = [];

		$this->checkContenders($contenders, $began, $recovered);
		// No lease from before the incident may be left to hide a renewal that fails.
		usleep((int) (max(0, $began + $this->ttl + 1 - moment()) * 1e6));
		$this->checkHolders($holders);
		return $this->problems === [] ? [] : [...$this->problems, sprintf('it lasted %.1f s', $recovered - $began)];
	}

	private function start(string $function, mixed ...$arguments): Worker
	{
		$code = 'require ' . var_export(__DIR__ . '/workers.inc', true) . "; $function(...\$argument);";
		return new Worker($code, [$this->deployment->dsn, ...$arguments]);
	}

	/** One thread renews on all masters. A renew() on the victim blocks its process, so those have their own. */
	private function startHolders(): array
	{
		$groups = [[], []];
		foreach ($this->deployment->tags as $master => $tag) {
			foreach ($this->cells as $cell) {
				$groups[(int) ($master === 0 && str_ends_with($cell, '/plain'))][] = [$cell, $tag];
			}
		}
		return array_map(fn (array $wanted) => $this->start('hold', $wanted, $this->ttl), $groups);
	}

	private function causeIncident(): void
	{
		$victim = $this->deployment->victim();
		if ($this->outage) {
			if ($this->incident === 'kill') {
				$victim->kill();
			} else {
				$victim->signal('STOP');
			}
		}
		$this->oldWorkers['a worker started meanwhile'] = $this->start('probe', $this->deployment->tags, true);
		sleep($this->outage ? (int) $this->ttl + 1 : 0);
		match ($this->incident) {
			'kill', 'hang' => $this->deployment->recover(),
			'failover' => $this->deployment->failOver(),
			'addresses' => $this->deployment->changeAddresses(),
			'reshard' => $this->deployment->reshard(),
		};
	}

	private function waitForNewProcess(): void
	{
		$locks = fn () => $this->start('probe', $this->deployment->tags, false)->ask(0.0) === [];
		wait_until($locks, 'a new process locks', every: 0.1);
	}

	private function checkContenders(array $contenders, float $began, float $recovered): void
	{
		$records = [];
		array_map(fn (Worker $worker) => $worker->tell($recovered), $contenders);
		foreach ($contenders as $contender) {
			[$own, $missing] = $contender->hear();
			array_push($records, ...$own);
			$this->report('no progress', $missing);
		}
		// SENTINEL FAILOVER leaves two masters for a moment: docs/reference/guarantees.md.
		$lossy = $this->deployment instanceof SentinelDeployment && $this->incident === 'failover';
		$mayBeLost = fn (array $hold) => $lossy && $hold['until'] > $began && $hold['asked'] < $recovered;
		array_push($this->problems, ...judge($records, $mayBeLost));
	}

	private function checkHolders(array $holders): void
	{
		$lost = array_merge(...array_map(fn (Worker $holder) => $holder->ask('end'), $holders));
		$lost = array_map(fn (array $pair) => implode(' on ', $pair), $lost);
		$expected = $this->outage && !$this->deployment instanceof QuorumDeployment
			? array_map(fn (string $cell) => "$cell on {$this->deployment->tags[0]}", $this->cells) : [];
		$this->report('leases lost on a healthy master', array_values(array_diff($lost, $expected)));
		$this->report('leases still trusted after a longer outage', array_values(array_diff($expected, $lost)));
	}

	private function report(string $rule, array $cases): void
	{
		if ($cases !== []) {
			$this->problems[] = "$rule: " . json_encode($cases, JSON_UNESCAPED_SLASHES);
		}
	}
}
