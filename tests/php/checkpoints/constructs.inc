<?php

/* Pure computations in many of PHP's constructs, and jobs that repeat them while they lose their lock. */

declare(strict_types=1);

require_once __DIR__ . '/lost.inc';

final class Node implements IteratorAggregate
{
	public static int $total = 0;

	public function __construct(public int $value = 1, public ?Node $next = null)
	{
	}

	public function __get(string $name): string
	{
		return str_repeat($name, $this->value % 9);
	}

	public function __call(string $name, array $arguments): int
	{
		return array_sum($arguments);
	}

	public function __toString(): string
	{
		return dechex($this->value);
	}

	public function getIterator(): Generator
	{
		yield $this->value;
		yield from $this->next ?? [];
	}
}

function fibonacci(int $n = 6): int
{
	return $n < 2 ? $n : fibonacci($n - 1) + fibonacci($n - 2);
}

function constructs(): array
{
	$text = str_repeat('x', 30000);
	$double = fn (string $text) => $text . $text;
	$other = client()->lock(uniqid('other', true), 60.0);
	return [
		'integers' => function (int $n) {
			for ($i = $sum = 0; $i < 5000; $i++) {
				$sum = ($sum + $i) & 0xffffff;
			}
			return $sum + $n;
		},
		'floats' => function (int $n) {
			$x = 1.5;
			do {
				$x = $x * 0.99 + sqrt($n);
			} while (++$n < 500);
			return $x;
		},
		'nullsafe' => function (int $n, ?Node $none = null) {
			for ($i = 0; $i < 50; $i++) {
				$label = "order {$n} for {$none?->name} in {$none?->next?->town}";
			}
			return $label;
		},
		'__invoke' => fn (int $n) => strlen($double->__invoke($text)) + $n,
		'recursion' => fn (int $n) => fibonacci($n % 10) + fibonacci(),
		'generators' => fn (int $n) => [...new Node($n, new Node(2, new Node()))],
		'magic' => fn (int $n) => ($node = new Node($n)) . "{$node->name} {$node->sum($n, ...[1, 2])} $node",
		'callbacks' => fn (int $n) => array_reduce(array_map(fibonacci(...), range(0, 5)), fn ($a, $b) => $a + $b, $n),
		'arguments' => fn (int $n) => str_pad(length: $n ?: 3, string: trim($n & 1 ? " a$n" : implode(',', [$n, $n]))),
		'reflection' => fn (int $n) => (new ReflectionFunction('fibonacci'))->invoke($n % 8),
		'references' => function (int $n) {
			$rows = array_fill(0, 9, [$n, "a$n"]);
			foreach ($rows as &$row) {
				$row[2] ??= @$row[3] ?: md5($row[1]);
			}
			Node::$total = 0;
			foreach ($rows as $key => [$number, , $hash]) {
				Node::$total += $key * $number + ord($hash[0]);
			}
			return Node::$total;
		},
		'branches' => function (int $n) {
			switch ('case' . $n % 3) {
				case 'case0':
					$n++;
					break;
				case 'case1':
					return $n > 3 && $n < 9 || $n === 1;
			}
			return match ($n % 2) {
				0 => "even $n",
				1 => [$n],
			};
		},
		'exceptions' => function (int $n) {
			foreach (range(0, 2) as $divisor) {
				try {
					return 'result ' . intdiv(fibonacci(8) + $n, $divisor);
				} catch (DivisionByZeroError) {
					$n++;
				} finally {
					$n *= 2;
				}
			}
		},
		// Each acquire() makes PHP handle an interrupt, under the JIT too.
		'another lock' => function (int $n) use ($other) {
			for ($i = $sum = 0, $x = 0.5; $i < 2; $i++) {
				$other->release();
				$sum = ($sum + $i + 7) & 0xffff;
				$x *= 1.5;
				$other->acquire();
			}
			return [$sum, $x, $n];
		},
	];
}

/** Loses a lock $rounds times in each construct. Each job ends at a checkpoint unless it is interrupted before. */
function compute_and_lose(int $rounds): array
{
	$seen = ['wrong' => [], 'not stopped' => [], 'interrupted' => 0];
	$client = client();
	foreach (constructs() as $name => $construct) {
		$expected = array_map($construct, range(0, 15));
		$job = function (int $fence, RedisLock $lock) use ($construct, $expected, $name, &$seen) {
			take_away($lock->name);
			for ($n = 0, $end = hrtime(true) + 25e6; $lock->isHeld() || hrtime(true) < $end; $n = ($n + 1) % 16) {
				if ($construct($n) !== $expected[$n]) {
					$seen['wrong'][$name] = true;
				}
			}
			$lock->assertHeld();
			$seen['not stopped'][] = $name;
		};
		for ($round = 0; $round < $rounds; $round++) {
			$lock = $client->lock(uniqid('job', true), 0.03, renewFor: 600.0);
			if (!stops(fn () => $lock->synchronized($job, 30.0, grace: 0.0))) {
				$seen['not stopped'][] = $name;
			}
			$seen['interrupted'] += (int) $lock->wasInterrupted();
			if (array_map($construct, range(0, 15)) !== $expected) {
				$seen['wrong']["after $name"] = true;
			}
		}
	}
	return $seen;
}
