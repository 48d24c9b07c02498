<?php

declare(strict_types=1);

namespace App\Jobs;

/** spatie/laravel-multitenancy tells central jobs by their class. */
final class CentralWork extends OtherWork
{
}
