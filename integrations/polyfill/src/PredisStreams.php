<?php

declare(strict_types=1);

namespace RedisLock\Polyfill;

use Predis\Connection\ParametersInterface;
use Predis\Connection\Resource\Exception\StreamInitException;
use Predis\Connection\Resource\Stream;
use Predis\Connection\Resource\StreamFactoryInterface;
use Psr\Http\Message\StreamInterface;

/**
 * Opens the socket for Predis on a host that has disabled a function which Predis 3.9 calls for that.
 *
 * @internal
 */
final class PredisStreams
{
	/**
	 * Returns null wherever Predis can open the socket itself. Its own way is better, because it hides the warning of a
	 * failed attempt even from an error handler that ignores @.
	 */
	public static function factory(Dsn $dsn, float $connectTimeout, float $readTimeout): ?StreamFactoryInterface
	{
		$needed = ['set_error_handler', 'restore_error_handler', 'ini_get'];
		$hasAll = array_filter($needed, function_exists(...)) === $needed;
		// Predis 2 takes no factory, and needs none.
		if ($hasAll || !interface_exists(StreamFactoryInterface::class)) {
			return null;
		}
		// The class has no name, so that this file also loads without Predis 3.
		return new class ($dsn, $connectTimeout, $readTimeout) implements StreamFactoryInterface {
			public function __construct(
				private readonly Dsn $dsn,
				private readonly float $connectTimeout,
				private readonly float $readTimeout,
			) {
			}

			public function createStream(ParametersInterface $parameters): StreamInterface
			{
				$tls = $this->dsn->tls();
				$host = str_contains($this->dsn->host, ':') ? "[{$this->dsn->host}]" : $this->dsn->host;
				$address = $this->dsn->port === 0
					? "unix://{$this->dsn->host}"
					: ($tls === null ? 'tcp' : 'tls') . "://$host:{$this->dsn->port}";
				$context = stream_context_create(['ssl' => $tls ?? []]);
				$socket = stream_socket_client($address, $code, $reason, $this->connectTimeout, context: $context);
				if ($socket === false) {
					throw new StreamInitException((string) $reason);
				}
				stream_set_timeout($socket, (int) $this->readTimeout, (int) (fmod($this->readTimeout, 1.0) * 1e6));
				return new Stream($socket);
			}
		};
	}
}
