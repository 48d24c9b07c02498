<?php
/* For --SKIPIF-- of a test that starts the tool, but none of its commands that need pcntl or posix. */
declare(strict_types=1);

require_once __DIR__ . '/where.inc';
if (!is_file(tool_program())) {
	die('skip bin/redislock is not beside the tests: set REDISLOCK_TOOL to it, and REDISLOCK_MAN to its man page');
}
