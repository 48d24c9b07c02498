<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence\Webhook;

use Doctrine\DBAL\Connection;
use RedisLock\Symfony\Once;
use Symfony\Component\HttpFoundation\Request;
use Symfony\Component\HttpFoundation\Response;
use Symfony\Component\HttpKernel\Attribute\AsController;

/** A webhook that writes once, without a lock. */
#[AsController]
final class RefundWebhook
{
	public function __invoke(Request $request, Once $once, Connection $db): Response
	{
		$refund = $request->toArray();
		$once->run("refund:{$refund['id']}", fn () => $db->executeStatement(
			'UPDATE wallets SET cents = cents + ? WHERE id = ?',
			[$refund['cents'], $refund['wallet']],
		));
		return new Response(status: 204);
	}
}
