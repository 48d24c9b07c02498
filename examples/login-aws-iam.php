<?php

/*
 * Logs in to ElastiCache with an IAM token, which is a signed URL. Untested on the real service.
 * https://docs.aws.amazon.com/AmazonElastiCache/latest/dg/auth-iam.html
 *
 * The URL's host is the replication group ID. For a serverless cache, use its name and add
 * &ResourceType=ServerlessCache. For MemoryDB, use the cluster name and sign for "memorydb".
 */

declare(strict_types=1);

use Aws\Credentials\CredentialProvider;
use Aws\Signature\SignatureV4;
use GuzzleHttp\Psr7\Request;

$dsn = 'rediss://app@master.my-cache.abc123.euc1.cache.amazonaws.com:6379';
$client = new RedisLock\Client($dsn, login: function (): string {
	// This callback can run for each lock, so keep the provider, which remembers its credentials until they expire.
	// Under PHP-FPM, also give it a cache that outlives the request, as ['credentials' => $cache].
	static $provider;
	$provider ??= CredentialProvider::defaultProvider();
	$credentials = $provider()->wait();
	$request = new Request('GET', 'http://my-cache/?Action=connect&User=app');
	$signed = (new SignatureV4('elasticache', 'eu-central-1'))->presign($request, $credentials, '+15 minutes');
	return substr((string) $signed->getUri(), strlen('http://'));
});
