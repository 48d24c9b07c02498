<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Console;

use RedisLock\Common\Console\DoctorInput;
use RedisLock\Common\Console\SnoozedSummary;
use RedisLock\Common\Console\ToolHelp;
use RedisLock\Common\Console\ToolProcess;
use RedisLock\Pdo\Console\Finding;
use RedisLock\Symfony\Config\Dsn;
use RedisLock\Symfony\Doctor\CommandWarnings;
use RedisLock\Symfony\Doctor\DoctorOptions;
use RedisLock\Symfony\Doctor\Findings;
use RedisLock\Symfony\Doctor\ServerCheck;
use RuntimeException;
use Symfony\Component\Console\Attribute\AsCommand;
use Symfony\Component\Console\Command\Command;
use Symfony\Component\Console\Input\InputArgument;
use Symfony\Component\Console\Input\InputInterface;
use Symfony\Component\Console\Output\OutputInterface;

/**
 * bin/console redislock: runs the command-line tool where the locks of the bundle are. The exit status is that of the tool.
 *
 * `bin/console list` reads the attribute and makes no object, because REDISLOCK_DSN may be missing there, as in a build.
 *
 * @internal
 */
#[AsCommand('redislock', 'List the locks of this application (ls), monitor them (top) or check the setup (doctor)')]
final class ToolCommand extends Command
{
	/** @param string|list<string>|null $dsn as in ClientFactory::create() */
	public function __construct(
		#[\SensitiveParameter] private readonly string|array|null $dsn,
		private readonly ?string $prefix,
		private readonly ?Findings $findings = null,
		private readonly ?CommandWarnings $warnings = null,
		private readonly ?ServerCheck $serverCheck = null,
		private readonly ?DoctorOptions $doctor = null,
		private readonly ?SnoozedCount $parked = null,
	) {
		parent::__construct();
	}

	protected function configure(): void
	{
		$this->addArgument('arguments', InputArgument::IS_ARRAY, 'The command to run and its arguments, such as "ls", "top" or "doctor"');
		// The options are those of the tool.
		$this->ignoreValidationErrors();
	}

	public function getProcessedHelp(): string
	{
		return ToolHelp::text('php bin/console');
	}

	protected function execute(InputInterface $input, OutputInterface $output): int
	{
		try {
			$tool = ToolProcess::find();
		} catch (RuntimeException $problem) {
			$output->writeln("<error>{$problem->getMessage()}</error>");
			return $problem->getCode();
		}
		/** @var list<string> $words */
		$words = $_SERVER['argv'];
		$words = array_slice($words, (int) array_search('redislock', $words, true) + 1);
		// The job of `run` may have any name, and must not get a timeout that was chosen for web requests.
		$command = DoctorInput::command($words);
		$environment = $this->environment($command === 'doctor');
		if (DoctorInput::runsOnApplicationLocks($words)) {
			$this->warnings?->beforeRun();
		}
		if ($command === 'doctor') {
			$words = $this->doctor?->withTtl($words) ?? $words;
			$environment += $this->doctor?->environment() ?? [];
			$environment += Finding::environment($this->findings?->all() ?? []);
		}
		// Before the tool runs, because a deployment may delete the class during `run`.
		$parked = SnoozedSummary::belongsTo($words) ? $this->parked : null;
		$status = $tool->run($words, $environment);
		if ($status === self::SUCCESS && $parked !== null) {
			$output->writeln($parked->summary()->lines($tool, $words, $environment), OutputInterface::OUTPUT_RAW);
		}
		ToolProcess::exitIfReleaseIsGone($input, $status);
		return $status;
	}

	/** @return array<string, string> the variables that give the CLI the application's server and prefix */
	private function environment(bool $forDoctor): array
	{
		$dsn = Dsn::parse(implode(',', (array) $this->dsn));
		$prefix = $this->prefix ?? ($dsn->servers === [] ? null : $dsn->prefix());
		// Also what php.ini says: without this variable the tool would send its user here.
		$servers = implode(',', $dsn->servers) ?: ini_get('redislock.servers') ?: null;
		// doctor can still check the server of framework.lock. For `run`, a guess could take another lock.
		$own = $servers === null && $forDoctor ? $this->serverCheck?->ownDsns()[0] ?? null : null;
		if ($own !== null) {
			$dsn = Dsn::parse($own);
			$servers = implode(',', $dsn->servers);
			$prefix = $dsn->prefix();
		}
		return array_filter(['REDISLOCK_SERVERS' => $servers, 'REDISLOCK_PREFIX' => $prefix], is_string(...));
	}
}
