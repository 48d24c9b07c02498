<?php

namespace App;

use RedisLock\Symfony\Messenger\Locked;

#[Locked('account:7')]
final class FencedMessage
{
}
