<?php
/* The report of examples/once-per-night.php when a machine dies, stands still, or comes while another one is at work. */
declare(strict_types=1);

$texts = fn (string $night): array => $db->query("SELECT text FROM report WHERE night = '$night'")->fetchAll(PDO::FETCH_COLUMN);

throws(InvalidArgumentException::class, fn () => make_report($db, '', fn () => 'text'), 'cron passes no date');
throws(DomainException::class, fn () => make_report($db, '2026-01-01', fn () => throw new DomainException('it dies')), 'a machine dies');
same([], $texts('2026-01-01'), 'it leaves no report');
same('done', make_report($db, '2026-01-01', fn () => 'second try'), 'the next start makes the report');

same('done', make_report($db, '2026-01-02', function () use ($db) {
	same('another machine is at work', make_report($db, '2026-01-02', fn () => 'theirs'), 'a start in the meantime');
	return 'ours';
}), 'the first one goes on');
same(['ours'], $texts('2026-01-02'), 'one report');

same('another machine was faster', make_report($db, '2026-01-03', function () use ($db) {
	(new RedisLock\Client())->forceRelease('report:2026-01-03');   // as if the lease had ended
	same('done', make_report($db, '2026-01-03', fn () => 'theirs'), 'another machine takes over');
	return 'ours';
}), 'a machine stood still for longer than its lease');
same(['theirs'], $texts('2026-01-03'), 'one report');
