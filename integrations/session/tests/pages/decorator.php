<?php

declare(strict_types=1);

/** Passes each call on, as a framework's own wrapper does. */
class Decorator implements SessionHandlerInterface
{
	public function __construct(private SessionHandlerInterface $inner)
	{
	}

	public function open($path, $name): bool
	{
		return $this->inner->open($path, $name);
	}

	public function close(): bool
	{
		return $this->inner->close();
	}

	public function read($id): string|false
	{
		return $this->inner->read($id);
	}

	public function write($id, $data): bool
	{
		return $this->inner->write($id, $data);
	}

	public function destroy($id): bool
	{
		return $this->inner->destroy($id);
	}

	public function gc($age): int|false
	{
		return $this->inner->gc($age);
	}
}
