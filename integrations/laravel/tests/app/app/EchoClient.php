<?php
declare(strict_types=1);

namespace App;

/** A library with a long-lived socket and no hook. Stopped between write and read, it returns stale replies. */
final class EchoClient
{
	private static $socket;

	public static function ask(string $word): string
	{
		self::$socket ??= stream_socket_client('tcp://127.0.0.1:' . getenv('TEST_REDIS_PORT'));
		fwrite(self::$socket, "ECHO $word\r\n");
		usleep(2000);
		fgets(self::$socket);
		return trim(fgets(self::$socket));
	}
}
