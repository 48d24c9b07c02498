<?php

declare(strict_types=1);

// Stand-ins for the parts of CodeIgniter that its database connection calls.

const CI_DEBUG = false;

function log_message(): void
{
}

function clean_path(): string
{
	return '';
}

function render_backtrace(): string
{
	return '';
}

class_alias((new class {
	public static function trigger(): bool
	{
		return true;
	}
})::class, 'CodeIgniter\Events\Events');
