<?php

/* doctor gets the application's shortest TTL, and no other command of the CLI does. */

declare(strict_types=1);

use RedisLock\Common\Console\DoctorInput;

require __DIR__ . '/../../../tests/php/include/check.inc';
require __DIR__ . '/../src/Console/DoctorInput.php';

$line = fn (string $words, array $ttls, array $timeouts = []) =>
	implode(' ', (new DoctorInput($timeouts))->withTtl(explode(' ', $words), $ttls));
same('doctor --ttl=20 --json', $line('doctor --json', [30.0, null, 20.0]), 'the shortest TTL');
same('doctor', $line('doctor', [null], ['timeout' => 2.0]), 'no TTL');
same('doctor -t 9', $line('doctor -t 9', [20.0]), "the user's TTL");
same('doctor -vt9', $line('doctor -vt9', [20.0]), "the user's TTL after another flag");
same('doctor --ttl=9', $line('doctor --ttl=9', [20.0]), "the user's TTL as a long option");
same('-p a doctor --ttl=20', $line('-p a doctor', [20.0]), 'after the name of the command');
same('doctor --ttl=86400', $line('doctor', [100_000.0]), 'at most a day');
same('doctor --ttl=6', $line('doctor', [5.9, 6.0]), 'a short TTL with the default timeout');
same('doctor --ttl=5', $line('doctor', [5.0, 6.0], ['timeout' => 2.0]), 'a short TTL with a longer timeout');
same('doctor --ttl=20 -p run', $line('doctor -p run', [20.0]), 'a prefix with the name of a command');
same('doctor', DoctorInput::command(['--env=local', 'doctor', '-p', 'run']), 'the command after a console option');
same('inspect', DoctorInput::command(['inspect', 'doctor']), 'the command for a lock named doctor');
same(null, DoctorInput::command(['--version']), 'no command');
foreach (glob(__DIR__ . '/../../../tool/Commands/*.php') as $file) {
	$name = strtolower(preg_replace('/\B[A-Z]/', '-$0', basename($file, '.php')));
	if (!in_array($name, ['doctor', 'command'], true)) {
		same("$name doctor", $line("$name doctor", [20.0]), "$name, for a lock named doctor");
	}
}
$isOnOurs = fn (string $line) => DoctorInput::runsOnApplicationLocks(explode(' ', $line));
same([true, true], array_map($isOnOurs, ['run job true', 'run job -- mkdir -p folder']), 'options of the job');
same([false, false, false], array_map($isOnOurs, ['run -p a: job', 'run --servers=x job', 'ls']), 'other locks');
done();
exit(Checks::$failed === 0 ? 0 : 1);
