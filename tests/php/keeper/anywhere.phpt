--TEST--
A LostException at random moments of code that PHP itself calls: no crash, and no memory is lost
--DESCRIPTION--
PHP 8.2 crashes when an exception comes out of an interrupt while the arguments of a call are collected.
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif_slow.inc'; ?>
--INI--
opcache.jit=disable
--FILE--
<?php
require __DIR__ . '/kept.inc';

function some(int $n = 100): int
{
	$x = 0;
	for ($i = 0; $i < $n; $i++) {
		$x += strlen(str_repeat('x', $i & 63));
	}
	return $x;
}

/** Every method that PHP calls by itself takes some time. */
final class Magic implements ArrayAccess, IteratorAggregate, JsonSerializable, Countable
{
	public function __toString(): string { some(); return str_repeat('a', 500); }
	public function __get(string $name): mixed { some(); return [str_repeat($name, 100)]; }
	public function __call(string $name, array $arguments): mixed { some(); return $arguments; }
	public function __invoke(mixed $a = 0, mixed $b = 0): int { some(); return $a <=> $b; }
	public function __clone() { some(); }
	public function __serialize(): array { some(); return [1]; }
	public function __unserialize(array $data): void { some(); }
	public function offsetExists(mixed $at): bool { some(); return true; }
	public function offsetGet(mixed $at): mixed { some(); return new self(); }
	public function offsetSet(mixed $at, mixed $value): void { some(); }
	public function offsetUnset(mixed $at): void { some(); }
	public function getIterator(): Iterator { for ($i = 0; $i < 10; $i++) { some(); yield "k$i" => new self(); } }
	public function jsonSerialize(): mixed { some(); return [1]; }
	public function count(): int { some(); return 3; }
}

function second(mixed $a, mixed $b = 0, mixed $c = 0): mixed
{
	return $b;
}

spl_autoload_register(function () { some(); });
$cases = [
	'arguments' => function () {
		$a = 'a';
		for ($i = 0; $i < 500; $i++) {
			second(str_repeat('y', 40), $i & 1 ? $a : "b$a", second(some(3), str_repeat('z', 40)));
		}
	},
	'callbacks' => function () {
		$numbers = range(1, 50);
		shuffle($numbers);
		usort($numbers, new Magic());
		preg_replace_callback('/a/', fn ($found) => $found[0] . some(), str_repeat('a', 50));
		array_filter(array_map(fn ($x) => some(), $numbers), 'some');
	},
	'strings' => function () {
		$magic = new Magic();
		for ($i = 0; $i < 20; $i++) {
			$x = "a{$magic}b{$magic}c" . $magic . strrev((string) $magic) . implode(',', [$magic, $magic]);
			$y = [$x => $magic->foo, 'z' => [...$magic->bar, ...$magic]];
		}
	},
	'arrays' => function () {
		$magic = new Magic();
		for ($i = 0; $i < 20; $i++) {
			$magic['a']['b'] = $magic['c'] ?? $magic[$i];
			isset($magic['x']['y']);
			[$p, [$q]] = [$magic['k'], $magic->list];
			$magic->call($magic['r'], $magic->q(new Magic(), some()));
		}
	},
	'copies' => function () {
		for ($i = 0; $i < 20; $i++) {
			unserialize(serialize([new Magic(), new Magic()]));
			json_encode([new Magic(), new Magic()]);
			count(clone new Magic());
		}
	},
	'iterators' => function () {
		foreach (new Magic() as $key => $value) {
			iterator_to_array(new LimitIterator(new IteratorIterator(new Magic()), 0, 5));
		}
	},
	'output' => function () {
		ob_start();
		ob_start(fn (string $text) => some() . $text, 10);
		for ($i = 0; $i < 30; $i++) {
			echo 'x';
		}
		ob_end_clean();
	},
	'control' => function () {
		for ($i = 0; $i < 20; $i++) {
			class_exists("No$i");
			$x = match (true) { some() < 0 => 1, default => new ArrayObject([new Magic()]) };
			try {
				some();
				throw new Exception((string) new Magic());
			} catch (Exception) {
				some();
			} finally {
				some();
			}
			eval('return new Magic() . some();');
		}
	},
	'fibers' => function () {
		for ($i = 0; $i < 10; $i++) {
			$fiber = new Fiber(function (Magic $a) { $b = Fiber::suspend([$a, some()]); some(); return [$b]; });
			$fiber->start(new Magic());
			some();
			$fiber->resume(1);
		}
	},
];
$client = client();
$rounds = (int) (getenv('TEST_ROUNDS') ?: 270);
$told = $before = 0;
for ($i = 0; $i < $rounds; $i++) {
	$case = array_values($cases)[$i % count($cases)];
	try {
		$client->lock('job', 0.02, renewFor: 3600.0)->synchronized(function () use ($case) {
			take_away('job');
			for ($end = hrtime(true) + 5e7; hrtime(true) < $end;) {
				$case();
			}
		}, grace: 0.0);
	} catch (RedisLock\LostException $thrown) {
		$told += (int) !str_contains($thrown->getMessage(), 'before the callback returned');
	}
	while (ob_get_level() > 0 && ob_end_clean());
	unset($thrown);
	if ($i === intdiv($rounds, 3)) {
		gc_collect_cycles();
		$before = memory_get_usage();
	}
}
gc_collect_cycles();
between(-1e9, 200 * $rounds, memory_get_usage() - $before, 'no memory is lost, in bytes');
check($told > $rounds / 2, 'most of them were told inside', told: $told);
done();
?>
--EXPECT--
2 checks passed
