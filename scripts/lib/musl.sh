# Sourced by scripts/matrix: its part musl. It builds one static program of PHP with threads, redislock, hiredis and
# musl, as a static FrankenPHP is. Debian has no OpenSSL and no SQLite for musl, so that PHP has neither.
# shellcheck shell=bash
# shellcheck disable=SC2154 # its variables are those of scripts/matrix

musl=$build_root/musl
musl_switches=(--disable-all --disable-cgi --disable-phpdbg --enable-pcntl --enable-posix --enable-sockets
	--enable-tokenizer --enable-ctype --enable-session --enable-redislock
	--enable-zts --disable-zend-signals --enable-zend-max-execution-timers)

# What needs TLS, SQLite or PHP-FPM. And what preloads a library or looks for one: a static program loads none.
not_on_musl='/tls/|/(tool/tls|objects/changed_properties|metrics/fpm'
not_on_musl+='|metrics/phpinfo|faults/fork_ignored_advice|quorum/fence_order_clocks)\.'

# The sources of Debian 13 on every machine, and hiredis built from them.
unpack_for_musl() {
	rm -rf "$musl"
	mkdir -p "$musl"/{php,hiredis,kernel}
	unpack_source trixie php8.4 "$musl/php" && unpack_source trixie hiredis "$musl/hiredis" || return 1
	# musl-gcc does not look where the kernel's headers are.
	ln -s /usr/include/{linux,asm-generic,"$(gcc -print-multiarch)/asm"} "$musl/kernel"
	make -C "$musl/hiredis" CC=musl-gcc OPTIMIZATION=-O0 PREFIX="$musl" install && touch "$musl/unpacked"
}

# Without optimization, which would take three times as long. A later build compiles only what has changed.
make_musl_php() {
	local extension=$musl/php/ext/redislock
	[ -e "$musl/unpacked" ] || unpack_for_musl || return 1
	mkdir -p "$extension"
	rsync --recursive --checksum "$root"/{config.m4,php_redislock.h,src} "$extension" || return 1
	cd "$musl/php" || return 1
	if [ "$extension/config.m4" -nt Makefile ]; then
		./buildconf --force && ./configure "${musl_switches[@]}" CC=musl-gcc CFLAGS=-O0 \
			CPPFLAGS="-idirafter $musl/kernel" PKG_CONFIG_LIBDIR="$musl/lib/pkgconfig" || return 1
	fi
	make -j"$(nproc)" LDFLAGS=-all-static cli
}

prepare_musl() {
	need musl-tools command -v musl-gcc
	need bison command -v bison
	need re2c command -v re2c
	need rsync command -v rsync
	need_to_test
	install_missing
	# That build has the runner of the PHPT.
	build "$build_root" default && run_child make_musl_php
}

part_musl() {
	local php=$musl/php/sapi/cli/php
	if ! prepare_musl >"$work/musl.log" 2>&1; then
		fail "musl: PHP does not build"
		tail -n 40 "$work/musl.log" | failure_output
		return
	fi
	check "musl: PHP is static and has threads" is_static_with_threads "$php"
	check "musl: PHP starts with a wrong setting" starts_with_wrong_setting "$php"
	quick=yes TEST_SLOW='^$' TEST_WITHOUT=$not_on_musl run_phpt musl '' "$php" "musl: phpt"
	note "musl: PHP $("$php" -n -r 'echo PHP_VERSION;') with threads, static, without TLS; the quick PHPT"
}

is_static_with_threads() {
	readelf --dynamic "$1" | grep NEEDED || true
	"$1" -n -r 'echo PHP_ZTS ? "" : "it has no threads";'
}

# Built in, redislock can start before the parts of PHP that its warning needs.
starts_with_wrong_setting() {
	local said
	said=$("$1" -n -d redislock.timeout=0 -r 'echo "runs";' 2>&1) || echo "exit status $?"
	[[ $said == *redislock.timeout*runs ]] || echo "it says: $said"
}
