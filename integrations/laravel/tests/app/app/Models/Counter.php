<?php
declare(strict_types=1);

namespace App\Models;

use Illuminate\Database\Eloquent\Model;

class Counter extends Model
{
	public $timestamps = false;

	public function notes()
	{
		return $this->hasMany(Note::class)->orderBy('id');
	}
}
