#include "rl_duration.h"

static bool is_blank(char character)
{
	return character == ' ' || character == '\t' || character == '\r' || character == '\n';
}

static bool is_digit(const char *at, const char *end)
{
	return at < end && *at >= '0' && *at <= '9';
}

/* Returns the length of the unit in milliseconds, or 0 if there is no such unit. */
static int64_t find_unit(rl_slice name)
{
	static const struct {
		const char *name;
		int64_t milliseconds;
	} units[] = {{"", 1000}, {"ms", 1}, {"s", 1000}, {"m", 60000}, {"h", 3600000}, {"d", 86400000}};

	for (size_t i = 0; i < sizeof(units) / sizeof(units[0]); i++) {
		if (rl_slice_equal(name, rl_slice_text(units[i].name))) {
			return units[i].milliseconds;
		}
	}
	return 0;
}

/* Parses the digits itself, because strtod() depends on the locale. Decimals after the sixth are dropped. */
rl_duration_form rl_duration_parse(rl_slice text, int64_t *microseconds)
{
	const char *at = text.data, *end = text.data + text.length;
	int64_t whole = 0, millionths = 0, unit;

	while (at < end && is_blank(*at)) {
		at++;
	}
	while (at < end && is_blank(end[-1])) {
		end--;
	}
	if (!is_digit(at < end && *at == '.' ? at + 1 : at, end)) {
		return at == end ? RL_DURATION_EMPTY : RL_DURATION_INVALID;
	}
	for (; is_digit(at, end) && whole < INT64_MAX / 100; at++) {
		whole = whole * 10 + (*at - '0');
	}
	if (at < end && *at == '.' && is_digit(at + 1, end)) {
		at++;
		for (int64_t place = 100000; is_digit(at, end); at++, place /= 10) {
			millionths += (*at - '0') * place;
		}
	}
	unit = find_unit(rl_slice_make(at, (size_t) (end - at)));
	if (unit == 0 || whole >= INT64_MAX / 1000 / unit) {
		return RL_DURATION_INVALID;
	}
	*microseconds = whole * unit * 1000 + millionths * unit / 1000;
	return RL_DURATION_VALID;
}
