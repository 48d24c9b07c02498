<?php

declare(strict_types=1);

/** A store of the application's own, which prints each call that refreshes a session. */
class OwnStore implements SessionHandlerInterface
{
	public function open($path, $name): bool
	{
		return true;
	}

	public function close(): bool
	{
		return true;
	}

	public function read($id): string
	{
		return (string) @file_get_contents(getenv('SITE') . "/own_$id");
	}

	public function write($id, $data): bool
	{
		echo ' written';
		return file_put_contents(getenv('SITE') . "/own_$id", $data) !== false;
	}

	public function destroy($id): bool
	{
		return @unlink(getenv('SITE') . "/own_$id") || true;
	}

	public function gc($age): int
	{
		return 0;
	}
}
