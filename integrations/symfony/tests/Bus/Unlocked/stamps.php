<?php

declare(strict_types=1);

// Stand-ins for stamps of Messenger 8.2.

namespace Symfony\Component\Messenger\Stamp;

if (!class_exists(RedispatchStamp::class)) {
	final class RedispatchStamp implements StampInterface
	{
	}

	final class OutboxStamp implements StampInterface
	{
	}

	final class TrustStamp implements NonSendableStampInterface
	{
		public static function untrusted(): self
		{
			return new self();
		}
	}
}
