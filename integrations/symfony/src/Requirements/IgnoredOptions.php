<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Requirements;

use LogicException;
use Psr\Log\LoggerInterface;
use RedisLock\Common\Support\Printable;
use RedisLock\Common\Support\Report;
use RedisLock\Symfony\Config\IgnoredLockException;
use RedisLock\Symfony\Messenger\Locked;
use RedisLock\Symfony\Messenger\LockedMessage;
use RedisLock\Symfony\Messenger\LockStamp;
use ReflectionAttribute;
use Symfony\Component\Messenger\Envelope;
use Throwable;

/**
 * Refuses a message that would lose a protection, because a stamp or its nearest attribute replaces all other
 * attributes. Inheriting their options instead could drop a queued message, or turn its fencing off.
 *
 * @internal
 */
final class IgnoredOptions
{
	/** The constructor arguments of Locked, in their order. */
	private const ARGUMENTS = [
		'name', 'ttl', 'wait', 'keepForRetry', 'renewFor', 'minHold', 'dropIfHeld', 'fenceWrites',
	];

	/** For these options, a stamp cannot tell an explicit false or 0 from the default. */
	private const OFF_BY_DEFAULT = ['keepForRetry', 'minHold', 'dropIfHeld'];

	/** @var array<class-string, array<string, array<string, mixed>>> the result of statedBy(), by class */
	private array $stated = [];

	/** @var array<class-string, array<int, array<int, true>>> the classes that have passed check() without a stamp */
	private array $passed = [];

	/** The first three arguments are the settings that apply where an option is missing. */
	public function __construct(
		private readonly float $ttl,
		private readonly float $renewFor,
		private readonly bool $fenceWrites,
		private readonly ?LoggerInterface $logger,
	) {
	}

	/**
	 * @param iterable<Report> $reports
	 * @param class-string<LogicException> $exception
	 */
	public static function refuse(iterable $reports, string $exception = IgnoredLockException::class): void
	{
		foreach ($reports as $report) {
			throw new $exception(Printable::text("redislock: $report->what. $report->remedy"));
		}
	}

	/**
	 * @param class-string $class
	 * @param list<LockStamp> $stamps the message's stamps, of which the last one counts
	 * @param bool $isQueued the sender can no longer change the stamps, so a dropped option is only logged
	 * @param bool $mayRefuse false: a refusal would lose the sender's message, so a PHP variable in the name is also
	 *        only logged
	 */
	public function check(string $class, array $stamps, bool $isQueued, bool $mayRefuse): void
	{
		$stamp = array_pop($stamps);
		if ($stamp !== null) {
			$this->refuseStampOnList($class);
			$this->report($this->ofStamp($class, $stamps, $stamp), $mayRefuse && !$isQueued);
		} elseif (!isset($this->passed[$class][(int) $isQueued][(int) $mayRefuse])) {
			self::refuse(self::ofAttributes($class));
			$this->report(self::ofVariables($class), $mayRefuse);
			$this->report($this->ofClass($class), $mayRefuse && !$isQueued);
			$this->passed[$class][(int) $isQueued][(int) $mayRefuse] = true;
		}
	}

	/**
	 * Refuses a LockStamp on a class with a list. A message that is already queued is refused too, because it would run
	 * without some of its locks.
	 *
	 * @param class-string $class
	 */
	public function refuseStampOnList(string $class): void
	{
		$stated = $this->stated[$class] ??= self::statedBy($class);
		if (is_array(reset($stated)['name'] ?? null)) {
			self::refuse([new Report(
				'option-ignored',
				"a LockStamp has one name, so it cannot replace the list in #[Locked] of $class",
				'Dispatch the message without the stamp, and put its name and options into the attribute. If such '
					. 'messages are already queued, the workers requeue them until you remove their stamp. Add a '
					. 'middleware that calls $envelope->withoutAll(LockStamp::class) for this class, and list '
					. 'redislock.messenger_middleware after it. The messages then take the locks of the list.',
			)]);
		}
	}

	/**
	 * @param class-string $class
	 * @return iterable<Report>
	 */
	public function ofClass(string $class): iterable
	{
		$stated = self::statedBy($class);
		$nearest = array_key_first($stated);
		foreach ($nearest === null ? [] : $this->dropped($stated, $stated[$nearest]) as $option) {
			yield new Report(
				'option-ignored',
				"#[Locked] on $nearest replaces another attribute of $class, so its option $option is ignored",
				"Set $option in the attribute on $nearest, even if you want to turn it off.",
			);
		}
	}

	/**
	 * @param class-string $class
	 * @return iterable<Report> the mistakes that depend on no setting, and so are known when the container compiles
	 */
	public static function ofAttributes(string $class): iterable
	{
		foreach (Attributes::withoutImport($class) as $type) {
			$what = "#[Locked] on $type is ignored, because its file has no use statement for the attribute";
			yield new Report('option-ignored', $what, 'Add "use ' . Locked::class . ';".');
		}
		$stated = self::statedBy($class);
		/** @var class-string|null $nearest */
		$nearest = array_key_first($stated);
		if ($nearest === null) {
			return;
		}
		if (Attributes::of($class)[$nearest]->isRepeated()) {
			yield new Report(
				'option-ignored',
				"$nearest has more than one #[Locked] attribute",
				"For several locks, list their names in one attribute: #[Locked(['wallet:{from}', 'wallet:{to}'])].",
			);
		}
		$name = $stated[$nearest]['name'] ?? null;
		if (is_array($name) && !self::isListOfNames($name)) {
			$what = "the array in #[Locked] on $nearest is not a list of whole names";
			$remedy = "Each entry is a lock of its own, as in #[Locked(['wallet:{from}', 'wallet:{to}'], ttl: 60)]. "
				. "If a method returns whole names, let it return all of them: #[Locked(['{lockNames}'])].";
			yield new Report('option-ignored', $what, $remedy);
		}
		if ($name !== null && is_a($nearest, LockedMessage::class, true)) {
			$what = "the name in #[Locked] on $nearest is ignored, because lockName() names the lock";
			yield new Report('option-ignored', $what, 'Remove the name from the attribute.');
		}
		// Report only attributes of unrelated types, such as two interfaces, because neither is meant to replace the
		// other. A class may override an attribute that it inherits.
		foreach (array_diff_key($stated, self::statedBy($nearest)) as $other => $options) {
			if (($options['name'] ?? $name) !== $name && !is_a($class, LockedMessage::class, true)) {
				yield new Report(
					'option-ignored',
					"$class does not take the lock that $other names, because only #[Locked] on $nearest counts",
					"Name the lock, or list both, in a #[Locked] attribute on $class.",
				);
			}
		}
	}

	/**
	 * Finds PHP's variables in the name, such as $wallet, ${wallet} or $this->wallet. A variable only counts if it has
	 * an arrow and a member, or if it is named like a property or method of the message. Any other dollar sign is
	 * ordinary text.
	 *
	 * @param class-string $class
	 * @return iterable<Report>
	 */
	public static function ofVariables(string $class): iterable
	{
		$stated = is_a($class, LockedMessage::class, true) ? [] : self::statedBy($class);
		$nearest = array_key_first($stated);
		$name = implode(' ', (array) ($nearest === null ? '' : $stated[$nearest]['name'] ?? ''));
		preg_match_all('/\$(?|\{(\w+)\}|(\w+)(\??->\w+)?)/', $name, $variables, PREG_SET_ORDER);
		// property_exists() does not see the private properties of a parent class.
		$types = [$class, ...array_values(class_parents($class) ?: [])];
		foreach ($variables as $variable) {
			$has = static fn (string $type): bool =>
				property_exists($type, $variable[1]) || method_exists($type, $variable[1]);
			if (isset($variable[2]) || array_filter($types, $has) !== []) {
				yield new Report(
					'option-ignored',
					"the name in #[Locked] on $nearest contains $variable[0], which PHP does not replace there",
					'Write only the name of a public property or method in braces, as in "account:{id}". If the '
						. 'dollar sign belongs in the name, implement LockedMessage.',
				);
			}
		}
	}

	/** @param array<mixed> $list ['wallet', '{id}'] looks like an ID of once(), but would not lock "wallet:7" */
	private static function isListOfNames(array $list): bool
	{
		return $list !== [] && array_values(array_filter(array_filter($list, is_string(...)))) === $list
			&& !(preg_grep('/^[^{:]*$/D', $list) && preg_grep('/^\{[^{}]*\}$/D', $list));
	}

	/**
	 * @param class-string $class
	 * @param list<LockStamp> $earlier
	 * @return iterable<Report>
	 */
	private function ofStamp(string $class, array $earlier, LockStamp $last): iterable
	{
		foreach ($this->dropped($this->stated[$class], self::givenIn($last)) as $option) {
			$what = "a LockStamp replaces #[Locked] on $class, so the attribute's option $option is ignored";
			$remedy = in_array($option, self::OFF_BY_DEFAULT, true)
				? "Repeat $option in the stamp. If these messages should not have it, give them a class of their own."
				: "Set $option in the stamp, even if you want to turn it off.";
			yield new Report('option-ignored', $what, $remedy);
		}
		foreach ($earlier as $stamp) {
			// Accept a name that contains the earlier name, because a middleware may extend it, for example with the
			// tenant.
			if (!str_contains($last->name, $stamp->name)) {
				yield new Report(
					'option-ignored',
					"$class has LockStamps for different locks, but only the last one is taken",
					'For several locks, list them in #[Locked]. To replace a stamp, remove the earlier one with '
						. 'Envelope::withoutAll().',
				);
			}
			foreach ($this->dropped([self::givenIn($stamp)], self::givenIn($last)) as $option) {
				yield new Report(
					'option-ignored',
					"a LockStamp replaces an earlier one on $class, so that stamp's option $option is ignored",
					"Repeat $option in the last stamp, or remove the earlier one with Envelope::withoutAll().",
				);
			}
		}
	}

	/**
	 * Returns the options that were passed to the stamp. In doubt, an option counts as missing, because a needless
	 * refusal does less harm than work that silently runs twice.
	 *
	 * @return array<string, mixed>
	 */
	private static function givenIn(LockStamp $stamp): array
	{
		$isGiven = static fn (mixed $value, string $option): bool =>
			in_array($option, self::OFF_BY_DEFAULT, true) ? (bool) $value : $value !== null;
		return array_filter(get_object_vars($stamp), $isGiven, ARRAY_FILTER_USE_BOTH);
	}

	/**
	 * @param array<array<string, mixed>> $stated
	 * @param array<string, mixed> $given the options that count
	 * @return list<string> the missing options for which the default gives less protection than an attribute asks for
	 */
	private function dropped(array $stated, array $given): array
	{
		$asked = array_diff_key(array_merge(...array_reverse(array_values($stated))), $given);
		// Leave out `wait`. It protects nothing, because a message that does not get its lock is requeued or fails.
		$defaults = [
			'ttl' => $this->ttl,
			'keepForRetry' => false,
			'renewFor' => $this->renewFor > 0.0 ? max($given['ttl'] ?? $this->ttl, $this->renewFor) : 0.0,
			'minHold' => 0.0,
			'dropIfHeld' => false,
			'fenceWrites' => $this->fenceWrites,
		];
		$isWeaker = static fn (float|bool $default, string $option): bool => ($asked[$option] ?? $default) > $default;
		return array_keys(array_filter($defaults, $isWeaker, ARRAY_FILTER_USE_BOTH));
	}

	/**
	 * @param class-string $class
	 * @return array<string, array<string, mixed>> the arguments that each attribute spells out, the nearest one first
	 */
	private static function statedBy(string $class): array
	{
		return array_map(static function (ReflectionAttribute $attribute): array {
			$options = [];
			try {
				foreach ($attribute->getArguments() as $key => $value) {
					$options[self::ARGUMENTS[$key] ?? (string) $key] = $value;
				}
			} catch (Throwable) {
				// Ignore the error, because an attribute that a nearer one replaces need not be valid.
			}
			$list = is_array($options['name'] ?? null) ? ['name' => $options['name']] : [];
			return $list + array_filter($options, is_scalar(...));
		}, Attributes::of($class));
	}

	/** @param iterable<Report> $reports */
	private function report(iterable $reports, bool $mayRefuse): void
	{
		if ($mayRefuse) {
			self::refuse($reports);
			return;
		}
		if ($this->logger === null) {
			return;
		}
		foreach ($reports as $report) {
			$report->log($this->logger->warning(...));
		}
	}
}
