# Sourced by ./run and bench/withdrawals: a temporary folder, both frameworks, and the PHP that runs them.
# shellcheck shell=bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../scripts/lib/common.sh"
. "$root/scripts/lib/packages.sh"
. "$root/integrations/laravel/application.sh"
. "$root/tests/system/compatibility/releases.sh"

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

# Call it after prepare_applications. Adds the last release, and Messenger's Redis transport.
prepare_transfers() {
	local released bridge=php-symfony-redis-messenger
	build_release "$(last_release | cut -d' ' -f2)"
	printf -v TEST_RELEASED_PHP '%s\n' "${laravel_php[@]/#"extension=$work/redislock.so"/extension=$released/redislock.so}"
	# Not every mirror of Packagist has this transport for each version of Symfony, so unpack Debian's.
	env -C "$work" apt-get download -q $bridge >"$work/apt.log" 2>&1 ||
		{ tail -n 20 "$work/apt.log" >&2; die "cannot get $bridge"; }
	dpkg-deb -x "$work/$bridge"_*.deb "$work/bridge"
	export TEST_RELEASED_PHP TEST_RELEASED_TREE=$released
	export TEST_REDIS_BRIDGE=$work/bridge/usr/share/php/Symfony/Component/Messenger/Bridge/Redis
}
