<?php

declare(strict_types=1);

/** The shop's client of the Provider, which runs in the test's process. */
final class RemotePayments implements Payments
{
	public static string $socket;

	public function create(int $cents, string $card, string $reference): string
	{
		return self::call('create', $cents, $card, $reference) ?: throw new DomainException('The token is rejected');
	}

	public function confirm(string $payment): bool
	{
		return self::call('confirm', $payment);
	}

	public function cancel(string $payment): bool
	{
		return self::call('cancel', $payment);
	}

	public static function call(mixed ...$request): mixed
	{
		$provider = stream_socket_client('unix://' . self::$socket);
		stream_set_timeout($provider, 600);
		fwrite($provider, json_encode($request) . "\n");
		return json_decode((string) fgets($provider)) ?? throw new RuntimeException('The provider has timed out');
	}
}
