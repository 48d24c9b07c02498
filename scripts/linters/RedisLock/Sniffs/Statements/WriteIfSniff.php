<?php
declare(strict_types=1);

namespace RedisLock\Sniffs\Statements;

use PHP_CodeSniffer\Files\File;
use PHP_CodeSniffer\Sniffs\Sniff;
use PHP_CodeSniffer\Util\Tokens;

/** Reports a statement whose outermost operator is `&&`, `||` or a ternary: it is an `if` that is harder to see. */
final class WriteIfSniff implements Sniff
{
	/** What follows one of these in a statement is a value that is used. */
	private const USES_A_VALUE = [
		T_RETURN, T_ECHO, T_OPEN_TAG_WITH_ECHO, T_PRINT, T_THROW, T_YIELD, T_YIELD_FROM, T_FN_ARROW, T_CASE,
		T_INCLUDE, T_INCLUDE_ONCE, T_REQUIRE, T_REQUIRE_ONCE,
	];

	/** @return list<int|string> */
	public function register(): array
	{
		return [T_BOOLEAN_AND, T_BOOLEAN_OR, T_INLINE_THEN];
	}

	public function process(File $phpcsFile, mixed $stackPtr): void
	{
		$tokens = $phpcsFile->getTokens();
		for ($at = $stackPtr - 1; $at >= 0; $at--) {
			$token = $tokens[$at];
			$code = $token['code'];
			$owner = $tokens[$token['scope_condition'] ?? $at]['code'];
			$endsABlock = $code === T_CLOSE_CURLY_BRACKET && isset($token['scope_condition'])
				&& !in_array($owner, [T_CLOSURE, T_ANON_CLASS, T_MATCH], true);
			$beginsABlock = ($token['scope_opener'] ?? null) === $at && !in_array($owner, [T_MATCH, T_FN], true);
			if ($code === T_SEMICOLON || $code === T_OPEN_TAG || $endsABlock || $beginsABlock) {
				if (!$this->isInHeadOfLoop($phpcsFile, $at)) {
					$phpcsFile->addError("Write `if` in place of {$tokens[$stackPtr]['content']}", $stackPtr, 'Found');
				}
				return;
			}
			$opener = $token['bracket_opener'] ?? $token['parenthesis_opener'] ?? null;
			// An earlier one of our operators has been judged already.
			$ends = [...self::USES_A_VALUE, ...Tokens::$assignmentTokens, ...$this->register()];
			if ($opener === $at || in_array($code, $ends, true)) {
				return;
			}
			$at = min($at, $opener ?? $at);
		}
	}

	private function isInHeadOfLoop(File $file, int $at): bool
	{
		$tokens = $file->getTokens();
		$parenthesis = array_key_last($tokens[$at]['nested_parenthesis'] ?? []);
		return $tokens[$at]['code'] === T_SEMICOLON && $parenthesis !== null
			&& $tokens[$tokens[$parenthesis]['parenthesis_owner'] ?? $at]['code'] === T_FOR;
	}
}
