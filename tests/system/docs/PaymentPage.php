<?php

declare(strict_types=1);

namespace RedisLock\Tests\Docs;

use LogicException;

require_once __DIR__ . '/Edits.php';

/** The code of the payment recipe that the tests take straight from its pages. */
final class PaymentPage
{
	public static function sqlToPayAgain(): string
	{
		return self::block('docs/recipes/payments.md', 'sql', 'UPDATE orders');
	}

	/**
	 * Applies the example of store credit to a copy of the job, in which PayOrder is renamed to PayWithCredit.
	 *
	 * @param string $path what the page calls the file, relative to the current folder
	 * @return string the path of the copy
	 */
	public static function addStoreCredit(string $source, string $path): string
	{
		$rename = static fn (string $text) => str_replace('PayOrder', 'PayWithCredit', $text);
		// The page shows the changed lines without their indentation.
		file_put_contents($rename($path), $rename(str_replace("\t", '', file_get_contents($source))));
		(new Edits())->apply('.', $rename(self::block('docs/recipes/payments.md', 'diff', "// $path")));
		return $rename($path);
	}

	private static function block(string $file, string $language, string $start): string
	{
		$page = file_get_contents(__DIR__ . "/../../../$file");
		preg_match("~^```$language\n(" . preg_quote($start) . '.*?)^```~ms', $page, $match);
		return $match[1] ?? throw new LogicException("No block begins with $start");
	}
}
