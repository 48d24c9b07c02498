<?php

declare(strict_types=1);

use RedisLock\Pdo\Tests\Manual\Job;

$job->status = 'running';
$entityManager->flush();
$fenced->run("account:$job->accountId", $work, wait: 5.0);
$entityManager->find(Job::class, $job->id)->status = 'done';
$entityManager->flush();
