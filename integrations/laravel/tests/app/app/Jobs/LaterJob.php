<?php
declare(strict_types=1);

namespace App\Jobs;

use App\EchoClient;
use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Foundation\Queue\Queueable;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Mail;
use Illuminate\Support\Facades\Redis;

/** Uses everything that a LosingJob has used, and records what it saw. */
final class LaterJob implements ShouldQueue
{
	use Queueable;

	public function __construct(public int $number)
	{
	}

	public function handle(): void
	{
		Mail::raw('text', fn ($mail) => $mail->to("later$this->number@example.test")->subject("for$this->number"));
		$seen = [Cache::get('alice'), Cache::get('bob'), Redis::connection('queue')->echo('R'), EchoClient::ask('S')];
		DB::table('outcomes')->insert(['number' => $this->number, 'outcome' => implode($seen), 'pid' => getmypid()]);
	}
}
