<?php

/* The sender of examples/booking-mail.php keeps a mail that fails, and goes on with the others. */

declare(strict_types=1);

same(false, book($db, 7, '2027-05-03', '2027-05-05', 'late@example.com'), 'an overlapping stay is refused');
$stays = [
	['2027-06-04', '2027-06-01'], ['2027-06-01', '2027-06-01'], ['2027-5-2', '2027-5-3'], ['2027-02-27', '2027-02-30'],
	["2027-07-01\n", '2027-07-02'], ["2027-08-01\0", '2027-08-02'],
];
foreach ($stays as [$from, $to]) {
	$book = fn () => book($db, 7, $from, $to, 'odd@example.com');
	throws(InvalidArgumentException::class, $book, 'the stay ' . json_encode([$from, $to]));
}
foreach (["a@example.com\nBcc: b@example.com", "\"a\\\nb\"@example.com", 'a@example.com, b@example.com'] as $email) {
	$book = fn () => book($db, 7, '2027-09-01', '2027-09-02', $email);
	throws(InvalidArgumentException::class, $book, 'the address ' . json_encode($email));
}
book($db, 7, '2027-05-04', '2027-05-05', 'first@example.com');
book($db, 7, '2027-05-05', '2027-05-06', 'second@example.com');
$attempts = [];
$failsOnce = function (string $id, string $recipient) use (&$attempts): void {
	if (array_push($attempts, strstr($recipient, '@', true)) === 1) {
		throw new RuntimeException('the mail server is down');
	}
};
for ($run = 0; $run < 3; $run++) {
	send_outbox($db, $failsOnce);
}
same(['first', 'second', 'first'], $attempts, 'only the failed mail is sent again');
