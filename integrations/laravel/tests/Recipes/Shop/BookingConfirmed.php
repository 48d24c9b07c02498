<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Recipes\Shop;

use Illuminate\Bus\Queueable;
use Illuminate\Mail\Mailable;
use Illuminate\Mail\Mailables\Content;
use Illuminate\Queue\SerializesModels;

/** A mailable with the traits that make:mail gives it. */
final class BookingConfirmed extends Mailable
{
	use Queueable;
	use SerializesModels;

	public function __construct(public Booking $booking)
	{
	}

	public function content(): Content
	{
		return new Content(htmlString: "Room {$this->booking->room_id} is yours.");
	}
}
