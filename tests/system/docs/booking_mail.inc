<?php

/* The sender of examples/booking-mail.php keeps a mail that fails, and goes on with the others. */

declare(strict_types=1);

same(false, book($db, 7, '2027-05-03', '2027-05-05', 'late@example.com'), 'an overlapping stay is refused');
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
