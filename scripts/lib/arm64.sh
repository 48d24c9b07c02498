# Sourced by scripts/matrix: its part arm64, which runs some of the PHPT under emulation. The machine gets only a cross
# compiler. The rest is unpacked into the cache, so that neither dpkg nor the kernel has to know of arm64.
# shellcheck shell=bash
# shellcheck disable=SC2154 # its variables are those of scripts/matrix

# Tests of what depends on the processor. Emulation stretches time, so none of them may need a short lease or timeout.
arm64_tests=(
	acquire/basic acquire/contention acquire/wait_for_release autorelease/unset ownership/detach_attach
	# Bytes above 127: char is unsigned there.
	arguments/names arguments/prefix client/addresses client/dsn_invalid ownership/tokens
	# Floats become integers in another way there.
	arguments/milliseconds arguments/ttl arguments/wait metrics/format
	# Numbers of 64 bits.
	fence/ahead_is_kept fence/counter_ahead fence/counter_invalid quorum/fence_ahead_is_kept quorum/fence_raise
	# Threads, forks and stacks.
	client/host_name keeper/login keeper/unfinished_opcodes faults/fork_child_ends fibers/cancel fibers/order
	cluster/slots cluster/uses permits/semaphore permits/shared tls/client_certificate tls/fork
)

# Of Debian 13 on every machine, so that the names are known. Its qemu-user needs no library.
arm64_packages=(php8.4-cli php8.4-common php8.4-dev libhiredis-dev libhiredis1.1.0 libssl-dev libssl3t64
	libargon2-1 libc6 libgcc-s1 liblzma5 libpcre2-8-0 libsodium23 libxml2 libzstd1 zlib1g)

# make_arm64 FOLDER: the emulator, and in FOLDER/root the files of the packages.
make_arm64() {
	local folder=$1 package
	from_debian trixie "$folder" download qemu-user "${arm64_packages[@]/%/:arm64}" || return 1
	for package in "$folder"/*_arm64.deb; do
		dpkg -x "$package" "$folder/root" || return 1
	done
	ln -s usr/lib "$folder/root/lib"
	# One of some thirty emulators. tar stops reading when it has it, and dpkg would complain of that.
	tar -x -C "$folder" --strip-components=3 --occurrence ./usr/bin/qemu-aarch64 \
		< <(dpkg --fsys-tarfile "$folder"/qemu-user_*.deb 2>/dev/null) || return 1
	rm "$folder"/*.deb
	write_arm64_programs "$folder" "${folder%.new}"
}

# write_arm64_programs FOLDER FINAL-FOLDER: a php and a php-config that this machine can run.
write_arm64_programs() {
	# PHP takes PHP_BINARY from what -0 says, so the processes that a test starts come through this script too.
	# The default processor has pointer authentication, which is slow to emulate.
	cat >"$1/php" <<-END
		#!/bin/sh
		exec "$2/qemu-aarch64" -cpu neoverse-n1 -L "$2/root" -0 "$2/php" "$2/root/usr/bin/php8.4" "\$@"
	END
	sed "s|^prefix=.*|prefix=$2/root/usr|" "$1/root/usr/bin/php-config8.4" >"$1/php-config"
	chmod +x "$1/php" "$1/php-config"
}

cached_arm64() {
	# The two programs hold the path of the cache.
	cached arm64 "$cache ${arm64_packages[*]} $(declare -f make_arm64 write_arm64_programs | sha256sum)" make_arm64
}

# build_for_arm64 FOLDER: with what cached_arm64 has put there. Sets $so.
build_for_arm64() {
	local usr=$1/root/usr
	need gcc-aarch64-linux-gnu command -v aarch64-linux-gnu-gcc
	need libc6-dev-arm64-cross test -f /usr/aarch64-linux-gnu/include/stdio.h
	install_missing
	# configure takes host_alias for --host. phpize only copies the build system, so that of this machine will do.
	build "$build_root-arm64" default host_alias=aarch64-linux-gnu CC=aarch64-linux-gnu-gcc \
		PHP_CONFIG="$1/php-config" PHPIZE="$PHPIZE" \
		PKG_CONFIG_SYSROOT_DIR="$1/root" PKG_CONFIG_LIBDIR="$usr/lib/aarch64-linux-gnu/pkgconfig" \
		CPPFLAGS="-isystem $usr/include -isystem $usr/include/aarch64-linux-gnu" \
		LDFLAGS="-L$usr/lib/aarch64-linux-gnu"
}

is_arm64() { [ "$(uname -m)" = aarch64 ]; }

prepare_arm64() { is_arm64 || { cached_arm64 && build_for_arm64 "$cached"; }; }

part_arm64() {
	local name
	if is_arm64; then
		check "arm64: PHP is for aarch64" php_is_aarch64 "$(php_binary)"
		note "arm64: nothing to emulate, every test runs on this machine's own processor"
		return
	fi
	if ! cached_arm64 >"$work/arm64.log" 2>&1; then
		tail -n 40 "$work/arm64.log" | sed 's/^/       /'
		skip arm64 "Debian's packages for arm64 cannot be had here"
		return
	fi
	build_for_arm64 "$cached" || { fail "arm64: it does not build"; return; }
	need_to_run
	need openssl command -v openssl
	install_missing
	check "arm64: PHP is for aarch64" php_is_aarch64 "$cached/php"
	for name in "${arm64_tests[@]}"; do
		[ -f "$root/tests/php/$name.phpt" ] || fail "arm64: the list of tests" "there is no $name"
	done
	# Emulated tests compute more than they wait.
	build_root=$build_root-arm64 TEST_JOBS=$(($(nproc) * 2)) run_phpt arm64 "$so" "$cached/php" "arm64: phpt"
	note "arm64: PHP $("$cached/php-config" --version), a part of the suite, emulated by" \
		"$("$cached/qemu-aarch64" --version | head -n 1 | cut -d' ' -f1,3)"
}

# php_is_aarch64 PHP: prints nothing if it is. It asks PHP_BINARY, which the tests start their own processes with.
php_is_aarch64() {
	local machine
	machine=$("$("$1" -n -r 'echo PHP_BINARY;')" -n -r 'echo php_uname("m");')
	[ "$machine" = aarch64 ] || echo "it is for $machine"
}

is_arm64_test() { printf 'tests/php/%s.phpt\n' "${arm64_tests[@]}" | grep -xF "$1" >/dev/null; }
