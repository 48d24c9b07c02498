<?php
/* A chart with bars, as SVG. */
declare(strict_types=1);

/** @param array<string, array<string, float>> $groups title => who => milliseconds. Who begins with "redislock" stands out */
function chart(string $title, array $groups): string
{
	$scale = 390 / max(array_merge(...array_map(array_values(...), array_values($groups))));
	$text = static fn (int $x, int $y, string $text, string $style = '') => "<text x=\"$x\" y=\"$y\"$style>" . htmlspecialchars($text, ENT_XML1) . "</text>\n";
	$body = $text(20, 34, $title, ' font-size="20" font-weight="bold"') . $text(700, 34, 'shorter is better', ' text-anchor="end" fill="#57606a"');
	$y = 44;
	foreach ($groups as $group => $bars) {
		$body .= $text(20, $y += 32, $group, ' font-weight="bold"');
		foreach ($bars as $who => $ms) {
			$width = (int) round($ms * $scale);
			$color = str_starts_with($who, 'redislock') ? '#1a7f37' : '#afb8c1';
			$y += 26;
			$body .= $text(245, $y, $who, ' text-anchor="end"')
				. "<rect x=\"255\" y=\"" . ($y - 15) . "\" width=\"$width\" height=\"20\" rx=\"2\" fill=\"$color\"/>\n"
				. $text(262 + $width, $y, sprintf('%.2f ms', $ms));
		}
	}
	$height = $y + 24;
	return "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"720\" height=\"$height\" viewBox=\"0 0 720 $height\" "
		. "font-family=\"system-ui, 'DejaVu Sans', sans-serif\" font-size=\"14\" fill=\"#1f2328\">\n<rect width=\"720\" height=\"$height\" fill=\"#fff\"/>\n$body</svg>\n";
}
