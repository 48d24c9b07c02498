<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Checkpoint;

use Symfony\Component\HttpClient\DecoratorTrait;
use Symfony\Contracts\HttpClient\HttpClientInterface;
use Symfony\Contracts\HttpClient\ResponseInterface;
use Symfony\Contracts\Service\ResetInterface;

/**
 * Puts a checkpoint before each HTTP request.
 *
 * @internal
 */
final class HttpClient implements HttpClientInterface, ResetInterface
{
	use DecoratorTrait;

	public function __construct(HttpClientInterface $client, private readonly Checkpoints $checkpoints)
	{
		$this->client = $client;
	}

	/** @param array<string, mixed> $options */
	public function request(string $method, string $url, array $options = []): ResponseInterface
	{
		$this->checkpoints->check();
		return $this->client->request($method, $url, $options);
	}
}
