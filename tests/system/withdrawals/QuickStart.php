<?php
declare(strict_types=1);

namespace RedisLock\Tests\Withdrawals;

require_once __DIR__ . '/expect.php';

/** Cuts the files of a quick start out of its page, and adds the controls: the same jobs with one part taken out. */
final class QuickStart
{
	/** What each control replaces. Without a fence, once() refuses to run, so those controls use Once. */
	private const CONTROLS = [
		'laravel' => [
			'NoLock' => ['Fenced::writes("customer:$this->customerId")' => ''] + self::LARAVEL_ONCE,
			'NoFence' => ['$this->customerId")]' => '$this->customerId")->fenceWrites(false)]'] + self::LARAVEL_ONCE,
			'NoOnce' => ["Fenced::once(['invoice', \$number], " => '\DB::transaction('],
			'FollowUpOnlyIfNew' => [
				'Fenced::once(' => '$isNew = Fenced::once(',
				'BookInvoice::dispatch(' => 'if ($isNew) BookInvoice::dispatch(',
			],
			'FollowUpWithoutOnce' => ["Once::run(['booking', \$this->number], " => '\DB::transaction('],
		],
		'symfony' => [
			'NoLock' => ["#[Locked('customer:{customer}')]" => ''] + self::SYMFONY_ONCE,
			'NoFence' => ["{customer}')]" => "{customer}', fenceWrites: false)]"] + self::SYMFONY_ONCE,
			'NoOnce' => ["\$lock->once(['invoice', \$number], " => '$this->entities->wrapInTransaction('],
			'FollowUpOnlyIfNew' => [
				'$lock->once(' => '$isNew = $lock->once(',
				'$this->bus->dispatch(' => 'if ($isNew) $this->bus->dispatch(',
			],
			'FollowUpWithoutOnce' => [
				"\$this->once->run(['booking', \$message->number], " => '$this->db->transactional(',
			],
		],
	];

	private const LARAVEL_ONCE = ['Fenced::once(' => '\RedisLock\Laravel\Once::run('];

	private const SYMFONY_ONCE = [
		'$bus) {}' => '$bus, private \RedisLock\Symfony\Once $once) {}',
		', MessageLock $lock' => '',
		'$lock->once(' => '$this->once->run(',
	];

	/** @return string the application's folder. Each control has a namespace of its name below that of the jobs */
	public static function extract(string $framework): string
	{
		$files = self::filesOfPage($framework);
		$isJob = static fn (string $path): bool => preg_match('~/(BillCustomer|BookInvoice)~', $path) === 1;
		$jobs = array_filter($files, $isJob, ARRAY_FILTER_USE_KEY);
		foreach (self::CONTROLS[$framework] as $control => $changes) {
			foreach (self::replace($jobs, $changes) as $path => $code) {
				$moved = preg_replace('/App\\\\(Jobs|Message|MessageHandler)\b/', "$0\\\\$control", $code);
				$files[dirname($path) . "/$control/" . basename($path)] = $moved;
			}
		}
		$pricing = $framework === 'laravel' ? 'app/Pricing.php' : 'src/Pricing.php';
		$breakpoint = ['return ' => '\\' . Teller::class . "::reach('pricing'); return "];
		$files = self::replace([$pricing => $files[$pricing]], $breakpoint) + $files;
		// As make:model writes them.
		foreach ($framework === 'laravel' ? ['Customer', 'Item', 'Invoice'] : [] as $model) {
			$files["app/Models/$model.php"] =
				"<?php namespace App\Models; class $model extends \Illuminate\Database\Eloquent\Model {}";
		}
		$folder = getenv('TEST_WORK') . "/quick-start-$framework";
		foreach ($files as $path => $code) {
			@mkdir(dirname("$folder/$path"), recursive: true);
			file_put_contents("$folder/$path", $code);
		}
		return $folder;
	}

	/** @return array<string, string> the blocks that begin with a file's name, by that name */
	private static function filesOfPage(string $framework): array
	{
		$page = file_get_contents(__DIR__ . "/../../../docs/$framework/README.md");
		preg_match_all('~^```\w+\n((?:<\?php\s//|#) (\S+\.(?:php|yaml))\n.*?)^```$~ms', $page, $blocks);
		return array_combine($blocks[2], $blocks[1]);
	}

	/**
	 * @param array<string, string> $files
	 * @param array<string, string> $changes
	 * @return array<string, string>
	 */
	private static function replace(array $files, array $changes): array
	{
		foreach ($changes as $old => $new) {
			$files = str_replace($old, $new, $files, $count);
			expect($count === 1, "the page's code has this once: $old");
		}
		return $files;
	}
}
