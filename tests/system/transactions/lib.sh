# Sourced by ./run and ./mutations.
# shellcheck shell=bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../scripts/lib/common.sh"
. "$root/scripts/lib/packages.sh"
. "$root/integrations/laravel/application.sh"

# prepare_simulation LARAVEL-VERSION SYMFONY-VERSION: sets the array simulate, the command that runs programs.
prepare_simulation() {
	local laravel=$build_root/laravel/$1
	work=$(mktemp -d "${TMPDIR:-/tmp}/redislock-transactions.XXXXXX")
	trap 'end_child; rm -rf "$work"' EXIT
	trap 'exit 130' INT
	trap 'exit 143' TERM HUP
	need_application
	install_missing
	find_laravel_php
	provide_laravel "$1" "$laravel"
	run_child "$root/integrations/symfony/install" "$2" >/dev/null
	export TEST_WORK=$work TEST_LARAVEL_VENDOR=$laravel/vendor TEST_SYMFONY_VENDOR=$build_root/symfony/$2/vendor
	mkdir -p "$work/opcache"
	# Traces have arguments, as without a php.ini, so an exception keeps alive whatever was passed on its way.
	# shellcheck disable=SC2034 # the caller runs it
	simulate=("$(php_binary)" -d zend.exception_ignore_args=0 -d display_errors=stderr -d memory_limit=1G
		-d opcache.enable_cli=1 -d "opcache.file_cache=$work/opcache" "$root/tests/system/transactions/simulate.php")
}
