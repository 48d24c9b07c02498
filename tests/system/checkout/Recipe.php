<?php

declare(strict_types=1);

namespace RedisLock\Tests\Checkout;

use LogicException;

/** The code of docs/recipes/payments.md, put together as the page tells its reader. */
final class Recipe
{
	private const ROOT = __DIR__ . '/../../..';

	/** @return list<string> the statements of the page's block of SQL that begins with this text */
	public static function sql(string $start): array
	{
		$page = file_get_contents(self::ROOT . '/docs/recipes/payments.md');
		preg_match("/^```sql\n($start.*?);?\n```/ms", $page, $block);
		return explode(";\n", $block[1]);
	}

	/**
	 * @param array<string, string> $edits the recipe's text => its replacement
	 * @return list<string> the files to load
	 */
	public static function write(string $folder, string $package, array $edits): array
	{
		$class = strstr(file_get_contents(self::ROOT . '/examples/checkout.php'), 'interface Payments');
		$class = "<?php declare(strict_types=1); use RedisLock\Pdo\Fenced;\n" . strstr($class, '$db = new PDO', true);
		if ($package === 'pdo') {
			$sources = [$class];
			$edits += ['Fenced::on($this->db)' => 'Fenced::on($this->db, ttl: RedisLock\Tests\Checkout\App::$ttl)'];
		} else {
			$replaced = '/^\t\w+ function (__construct|once|inTransaction|select|write)\(.*?^\t}/ms';
			$sources = [
				file_get_contents(__DIR__ . "/$package/Queries.php"),
				str_replace("class Checkout\n{", 'class Checkout { use Queries;', preg_replace($replaced, '', $class)),
				file_get_contents(__DIR__ . "/$package/ChargeInvoice.php"),
			];
		}
		foreach ($edits as $text => $replacement) {
			$sources = str_replace($text, $replacement, $sources, $count);
			if ($count === 0) {
				throw new LogicException("The recipe no longer has: $text");
			}
		}
		$files = [];
		foreach ($sources as $number => $source) {
			$files[] = "$folder/recipe$number.php";
			file_put_contents(end($files), $source);
		}
		return $files;
	}
}
