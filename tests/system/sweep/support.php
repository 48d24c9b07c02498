<?php

/* What all programs share. */

declare(strict_types=1);

namespace Sweep;

/** The exception of an interruption. */
final class Stop extends \Exception
{
	public static int $open = 0;
}

class Box
{
	public static $turn;

	public function __construct(public $p = null)
	{
	}

	public function __destruct()
	{
		must_finish();
	}
}

/** With one method overridden, PHP calls the built-in others as methods too. */
final class Cursor extends \ArrayIterator
{
	public function valid(): bool
	{
		return parent::valid();
	}
}

/** Only key() and valid() are built in. */
final class Keys extends \ArrayIterator
{
	public function current(): mixed
	{
		return 1;
	}

	public function next(): void
	{
		parent::next();
	}

	public function rewind(): void
	{
		parent::rewind();
	}
}

class Base implements \ArrayAccess, \IteratorAggregate
{
	public const NAME = 'name';
	public static $shared = [];
	public $p;
	public $file;
	public $queue;
	public $list = [];
	public $text = '';

	public function __construct()
	{
		$this->p = $this->file = new \SplFileInfo(ucfirst('file'));
		$this->queue = new \SplQueue();
		$this->queue->push($this->p);
	}

	public function id($x = null, $y = new \stdClass(), ...$rest)
	{
		return $x;
	}

	public function &ref(&$x, $y)
	{
		return $x;
	}

	public function typed(string $x): string
	{
		return $x ?: 'empty';
	}

	public function items()
	{
		yield ucfirst('key') => new \stdClass();
		yield from [ucfirst('value')];
	}

	public function finish(\Fiber $fiber)
	{
		$value = $fiber->start();
		while (!$fiber->isTerminated()) {
			$value = $fiber->resume([$value]);
		}
		return $fiber->getReturn();
	}

	public function __call($name, $arguments)
	{
		return $arguments;
	}

	public static function __callStatic($name, $arguments)
	{
		return $arguments;
	}

	public function __get($name)
	{
		return ucfirst($name);
	}

	public function __invoke($x)
	{
		return $x;
	}

	public function __toString()
	{
		return ucfirst('base');
	}

	public function getIterator(): \Iterator
	{
		return $this->items();
	}

	public function offsetExists($key): bool
	{
		return true;
	}

	public function offsetGet($key): mixed
	{
		return $key;
	}

	public function offsetSet($key, $value): void
	{
	}

	public function offsetUnset($key): void
	{
	}
}

function must_finish(): void
{
	Stop::$open++;
	// An interrupt check follows each call.
	abs(1);
	Stop::$open--;
}

// A magic method, because safe_point.c takes a function for a hook, which it lets finish anyway.
spl_autoload_register(new class {
	public function __invoke()
	{
		must_finish();
	}
});
set_error_handler(must_finish(...), E_USER_NOTICE);
