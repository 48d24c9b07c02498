<?php

/* The reader's switch, for the example in docs/extension/from-set-nx.md. */

declare(strict_types=1);

function mustPoll(): bool
{
	return true;
}
