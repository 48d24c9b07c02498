# Sourced by ./run and bench/withdrawals: a temporary folder, both frameworks, and the PHP that runs them.
# shellcheck shell=bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../scripts/lib/common.sh"
. "$root/scripts/lib/packages.sh"
. "$root/integrations/laravel/application.sh"

# prepare_applications LARAVEL-VERSION SYMFONY-VERSION: sets the array laravel_php, which runs Symfony too.
prepare_applications() {
	local laravel=$build_root/laravel/$1
	work=$(mktemp -d "${TMPDIR:-/tmp}/redislock-withdrawals.XXXXXX")
	trap 'end_child; rm -rf "$work"' EXIT
	trap 'exit 130' INT
	trap 'exit 143' TERM HUP
	need_application
	need_to_run
	install_missing
	find_laravel_php
	provide_laravel "$1" "$laravel"
	run_child "$root/integrations/symfony/install" "$2" >/dev/null
	printf -v TEST_PHP '%s\n' "${laravel_php[@]}"
	export TEST_PHP TEST_WORK=$work
	export TEST_LARAVEL_VENDOR=$laravel/vendor TEST_SYMFONY_VENDOR=$build_root/symfony/$2/vendor
}
