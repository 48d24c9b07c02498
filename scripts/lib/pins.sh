# Sourced by the scripts: installs the versions of Composer packages that the lists in scripts/pins name.
# shellcheck shell=bash
# shellcheck disable=SC2154 # $root comes from the script
#
# If TEST_NEWEST is set, the lists are ignored. Its value names a run, which installs each project once.

pin_lists=$(cd "$(dirname "${BASH_SOURCE[0]}")/../pins" && pwd)

# pins_of LIST: prints a line NAME:VERSION for each package that is to be held.
pins_of() {
	if [ -z "${TEST_NEWEST:-}" ] && [ -f "$pin_lists/$1.txt" ]; then cat "$pin_lists/$1.txt"; fi
}

# wanted_versions LIST: prints a text that changes whenever packages must be installed again.
wanted_versions() { echo "${TEST_NEWEST:-}"; pins_of "$1"; }

# packages_in VENDOR-FOLDER: prints the installed packages, apart from ours, in the form of a list.
packages_in() {
	# shellcheck disable=SC2016 # the variables are PHP's
	php -n -r 'foreach (json_decode(file_get_contents($argv[1]))->packages as $package) {
		echo $package->name, ":", $package->version, "\n";
	}' "$1/composer/installed.json" | sed '/^redislock\//d' | LC_ALL=C sort
}

# note_unpinned LIST TEXT: also leaves the note for the summary of scripts/test, which hides a passing test's output.
note_unpinned() {
	echo "scripts/pins/$1.txt: $2. To renew the list, run scripts/renew-pins $1" |
		tee -a "${TEST_PIN_NOTES:-/dev/null}" >&2
}

# report_unpinned LIST VENDOR-FOLDER: names each installed package that differs from the list.
report_unpinned() {
	local pins difference
	pins=$(pins_of "$1")
	[ -n "$pins" ] || return 0
	packages_in "$2" | awk -F: 'NR == FNR { pin[$1] = $2; next }
		!($1 in pin) { print $1 " has no pin, so the tests use " $2; next }
		pin[$1] != $2 { print $1 ":" pin[$1] " could not be installed, so the tests use " $2 }' <(echo "$pins") - |
		while read -r difference; do note_unpinned "$1" "$difference"; done
}

# install_packages LIST FOLDER [OPTION...]: runs `composer update` there, unless its result is already installed.
# A caller that needs another Composer than that in the PATH sets composer_command.
install_packages() (
	local list=$1 vendor=${COMPOSER_VENDOR_DIR:-vendor} options=("${@:3}") lock output
	cd "$2" || exit
	# Tests that share the folder can start at once.
	exec {lock}<.
	flock "$lock"
	state() {
		wanted_versions "$list"
		echo "${options[*]}"
		# The second file changes if somebody runs Composer by hand.
		cat composer.json "$vendor/composer/installed.json" 2>/dev/null | cksum
	}
	if [ "$(state)" != "$(cat "$vendor/redislock-installed" 2>/dev/null)" ]; then
		say "installing the Composer packages of $list in ${PWD#"$root/"}"
		rm -f "$vendor/redislock-installed"
		if ! output=$(COMPOSER_ROOT_VERSION=dev-main "$root/scripts/lib/pinned-composer" "$list" \
			"${composer_command:-composer}" --no-progress "${options[@]}" 2>&1 </dev/null {lock}<&-); then
			tail -n 30 <<<"$output" >&2
			die "composer update failed"
		fi
		state >"$vendor/redislock-installed"
	fi
	report_unpinned "$list" "$vendor"
)
