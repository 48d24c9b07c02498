<?php

declare(strict_types=1);

use RedisLock\Pdo\Tests\Manual\EloquentAccount as Account;

$fenced->run("account:$id", function () use ($id, $cents): void {
	$account = Account::findOrFail($id);
	$account->cents += $cents;
	$account->save();
}, wait: 5.0);
