<?php

/* examples/login-aws-iam.php does not fetch credentials for each lock. */

declare(strict_types=1);

require __DIR__ . '/login.inc';

/** Imitates the AWS SDK, in which each provider fetches its own credentials, and then remembers them. */
final class AwsSdk
{
	public static int $fetches = 0;

	private bool $hasCredentials = false;

	public static function defaultProvider(): Closure
	{
		$provider = new self();
		return static fn (): self => $provider;
	}

	public function wait(): self
	{
		if (!$this->hasCredentials) {
			self::$fetches++;
			$this->hasCredentials = true;
		}
		return $this;
	}

	public function presign(): self
	{
		return $this;
	}

	public function getUri(): string
	{
		return 'http://token';
	}
}

foreach (['Aws\Credentials\CredentialProvider', 'Aws\Signature\SignatureV4', 'GuzzleHttp\Psr7\Request'] as $class) {
	if (!class_alias(AwsSdk::class, $class)) {
		throw new LogicException('The copy of the example would use the real SDK.');
	}
}
run_locked_jobs(client_of_login_example(BLOCK));
same(1, AwsSdk::$fetches, 'the locks share one set of credentials');
