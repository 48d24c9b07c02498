<?php

declare(strict_types=1);

use RedisLock\Pdo\Tests\Manual\Job;

$job = $entityManager->find(Job::class, $jobId);
$job->status = 'running';
$entityManager->flush();
$fenced->run("account:$job->accountId", $work, wait: 5.0);
$entityManager->find(Job::class, $jobId)->status = 'done';
$entityManager->flush();
