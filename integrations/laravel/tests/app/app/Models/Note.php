<?php
declare(strict_types=1);

namespace App\Models;

use Illuminate\Database\Eloquent\Model;

class Note extends Model
{
	public $timestamps = false;

	protected $guarded = [];

	public function counter()
	{
		return $this->belongsTo(Counter::class);
	}
}
