# Sourced by scripts/matrix and tests: other versions of Debian, what their packages hold, and a cache for what takes long to make.
# shellcheck shell=bash

# A folder outside the repository. Nothing breaks if it is emptied between two runs.
cache=${REDISLOCK_CACHE:-${XDG_CACHE_HOME:-${HOME:-/root}/.cache}/redislock}

# A folder for something that is made anew after a week, because what it is made of changes meanwhile.
MAX_AGE_DAYS=7

# What is being made now.
unfinished=

# For whoever is interrupted meanwhile, and where it could not be made: nothing of it stays.
discard_unfinished() {
	local folder=$unfinished
	[ -n "$folder" ] || return 0
	unfinished=
	remove_tree "$folder"
	remove_tree "$folder.source"
}

# cached NAME RECIPE COMMAND...: makes sure that $cache/NAME is there and made by this RECIPE (any text); COMMAND gets the
# path of a folder to make it in. Sets $cached. Fails if COMMAND does. Two runs at once do not make the same thing.
cached() {
	local name=$1 recipe=$2 folder=$cache/$1 new=$cache/$1.new status=0
	shift 2
	cached=$folder
	mkdir -p "$cache" || return 1
	exec 8>"$cache/$name.lock"
	flock 8
	if [ "$(cat "$folder.recipe" 2>/dev/null)" = "$recipe" ] && [ -d "$folder" ] &&
		[ -z "$(find "$folder.recipe" -mtime +$MAX_AGE_DAYS)" ]; then
		say "$name: from the cache"
	else
		say "$name: being made"
		rm -f "$folder.recipe"
		remove_tree "$folder" && remove_tree "$new" && mkdir -p "$new" || return 1
		unfinished=$new
		# In a process of its own: 8 must not be inherited by what it leaves running, and an interrupt ends it.
		run_child "$@" "$new" 8>&- || status=$?
		if [ $status -eq 0 ]; then
			mv "$new" "$folder"
			printf '%s\n' "$recipe" >"$folder.recipe"
		fi
		discard_unfinished
	fi
	exec 8>&-
	return $status
}

# from_conda PACKAGE FOLDER: installs it from conda-forge into FOLDER/env. PACKAGE may be NAME=VERSION.
from_conda() { micromamba create --yes --override-channels --channel conda-forge --prefix "$2/env" "$1"; }

# Deletes a folder, and never what is mounted below it.
remove_tree() {
	[ -e "$1" ] || return 0
	if grep -qF " $(realpath "$1")/" /proc/self/mountinfo; then
		say "$1: something is mounted in there, so it stays"
		return 1
	fi
	rm -rf --one-file-system -- "$1"
}

# Where this machine gets its packages, without a word of it in the repository.
mirror() { apt-get indextargets --format '$(REPO_URI)' 'Created-By: Packages' 'Origin: Debian' 2>/dev/null | grep -v security | head -n 1; }

# from_debian RELEASE FOLDER WHAT...: runs `apt-get WHAT...` in FOLDER, for binary and source packages of that release, with
# an apt of its own, so that the machine stays as it is. Fails if this is no Debian or the mirror does not have it.
# A package for arm64 is NAME:arm64.
from_debian() {
	local release=$1 folder=$2 apt=$2/apt kind=deb uri status=0
	shift 2
	# Each index takes seconds to read.
	[ "$1" != source ] || kind=deb-src
	uri=$(mirror)
	[ -n "$uri" ] || return 1
	mkdir -p "$apt/lists/partial" "$apt/cache/archives/partial"
	printf "%s [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $uri $release main\n" $kind >"$apt/sources.list"
	local -a options=(-q -o "Dir::Etc::sourcelist=$apt/sources.list" -o Dir::Etc::sourceparts=/dev/null
		-o "Dir::State::lists=$apt/lists" -o "Dir::Cache=$apt/cache" -o APT::Sandbox::User=root
		-o Acquire::Languages=none -o Acquire::IndexTargets::deb::DEP-11::DefaultEnabled=false)
	[[ $* != *:arm64* ]] || options+=(-o APT::Architectures::=arm64)
	apt-get "${options[@]}" update && env -C "$folder" apt-get "${options[@]}" "$@" || status=1
	rm -rf "$apt"
	return $status
}

# unpack_source RELEASE PACKAGE FOLDER: the source package of that release.
unpack_source() {
	local archive
	need xz-utils command -v xz
	install_missing
	from_debian "$1" "$3" source --download-only "$2" || return 1
	# Beside it lies its signature.
	archive=$(find "$3" -name "$2_*.orig.tar.*" ! -name '*.asc')
	tar -xf "$archive" -C "$3" --strip-components=1 && rm -f "$archive"
}

# How this machine reaches it: proxies, and whether the date of a release counts.
apt_settings() { apt-config dump | grep -E '^Acquire::(https?::|Retries|Check-)' || true; }

# in_root FOLDER COMMAND...: runs a command in it, with /proc and the like. They are mounted for this command alone, in a
# namespace of its own: whatever ends it, nothing stays mounted and nothing stays running.
in_root() {
	local folder=$1
	shift
	# The lists in scripts/pins are for this machine's PHP, so another Debian takes the newest packages.
	set -- TEST_NEWEST="${TEST_NEWEST:-$$}" "$@"
	# shellcheck disable=SC2016 # the variables are for the inner shell
	unshare --mount --pid --fork --kill-child=KILL bash -c '
		folder=$1; shift
		# A mount of its own, or nobody inside could have a mount namespace.
		mount --bind "$folder" "$folder"
		mount -t proc proc "$folder/proc"
		mount -t sysfs -o ro sysfs "$folder/sys"
		mount -t tmpfs tmpfs "$folder/dev/shm"
		mount -t devpts -o newinstance,ptmxmode=0666,mode=620 devpts "$folder/dev/pts"
		ln -sf pts/ptmx "$folder/dev/ptmx"
		exec chroot "$folder" env -i PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin HOME=/root LANG=C.UTF-8 TMPDIR=/tmp "$@"
	' in-root "$folder" "$@"
}

# make_root SUITE PACKAGES EXTRA-SUITE [EXTRA-PACKAGES...] FOLDER: a small Debian with the packages. Of the extra suite,
# such as experimental, it gets each of the lists of packages that can be installed now, and does without the others.
make_root() {
	local suite=$1 packages=$2 extra=$3 folder=${!#} uri list
	uri=$(mirror)
	[ -n "$uri" ] || { say "the mirror of this machine cannot be found"; return 1; }
	debootstrap --variant=minbase "$suite" "$folder" "$uri" || return 1
	apt_settings >"$folder/etc/apt/apt.conf.d/90machine"
	printf 'deb %s %s main\n' "$uri" "$suite" >"$folder/etc/apt/sources.list"
	[ -z "$extra" ] || printf 'deb %s %s main\n' "$uri" "$extra" >>"$folder/etc/apt/sources.list"
	# A root is disposable, so dpkg need not wait for the disk.
	echo force-unsafe-io >"$folder/etc/dpkg/dpkg.cfg.d/disposable"
	# Debian starts a service as it installs it.
	printf '#!/bin/sh\nexit 101\n' >"$folder/usr/sbin/policy-rc.d"
	chmod +x "$folder/usr/sbin/policy-rc.d"
	cp /etc/resolv.conf /etc/hosts "$folder/etc/" || return 1
	in_root "$folder" apt-get update -q || return 1
	install_in_root "$folder" "$packages" || return 1
	shift 3
	for list in "${@:1:$#-1}"; do
		install_in_root "$folder" -t "$extra" "$list" || say "cannot be installed: $list"
	done
	rm -rf "$folder"/var/cache/apt/archives/*.deb
	# Composer trusts in there what this machine trusts.
	[ ! -s /etc/ssl/certs/ca-certificates.crt ] || [ ! -d "$folder/etc/ssl/certs" ] || cp /etc/ssl/certs/ca-certificates.crt "$folder/etc/ssl/certs/"
}

# install_in_root FOLDER [OPTION...] PACKAGES
install_in_root() {
	local folder=$1
	shift
	# shellcheck disable=SC2068 # the packages are many words
	in_root "$folder" env DEBIAN_FRONTEND=noninteractive apt-get install -q -y --no-install-recommends $@
}

# put_tree FOLDER: the files of the repository, in FOLDER/redislock. What was built there before stays.
put_tree() {
	local target=$1/redislock
	mkdir -p "$target"
	find "$target" -mindepth 1 -maxdepth 1 ! -name '.build*' -exec rm -rf {} +
	"$root/scripts/tree-files" | tar -C "$root" --null -T - -c | tar -x -C "$target"
}

# A PHP that no package has: what the tests use, and the library for a program with threads.
php_switches="--disable-all --enable-cli --enable-fpm --enable-embed=shared --disable-cgi --disable-phpdbg --enable-debug
	--enable-zts --enable-pcntl --enable-posix --enable-sockets --enable-session --enable-tokenizer --enable-ctype --enable-pdo
	--with-pdo-sqlite --with-openssl --without-pear"

# make_php VERSION FOLDER: builds it from Debian's source package, and installs it into FOLDER.
make_php() {
	local folder=$2 source=$2.source
	rm -rf "$source"
	mkdir -p "$source"
	unpack_source "$(. /etc/os-release && echo "$VERSION_CODENAME")" "php$1" "$source" || return 1
	cd "$source" || return 1
	# shellcheck disable=SC2086 # these are many words
	./configure --prefix="${folder%.new}" $php_switches CFLAGS="-O1 -g" >configure.log 2>&1 || { tail -n 40 configure.log; return 1; }
	make -j"$(nproc)" >make.log 2>&1 || { tail -n 40 make.log; return 1; }
	make install INSTALL_ROOT="$source/installed" >install.log 2>&1 || { tail -n 40 install.log; return 1; }
	cp -R "$source/installed${folder%.new}/." "$folder" && cd / && rm -rf "$source"
}

# What a root needs beside a PHP of some version to build and test in.
root_packages="gcc make autoconf pkg-config libhiredis-dev libssl-dev openssl libcmocka-dev git iproute2 iptables
	liblua5.1-0-dev php-parser procps ca-certificates mandoc man-db nutcracker"

# The three things that scripts/matrix keeps in the cache. Each sets $cached.
cached_debian_13() {
	local packages="php-dev php-cli php-fpm php-sqlite3 redis-server valkey-server $root_packages
		composer unzip php-curl php-mbstring php-pgsql php-xml postgresql php-mysql mariadb-server php-zip"
	cached debian-13 "$packages" make_root trixie "$packages" ''
}

cached_debian_newest() {
	local version extra=(redis-server) packages="valkey-server redis-server $root_packages
		composer unzip curl postgresql pgbouncer pgpool2 mariadb-server"
	for version in 8.5 8.6; do
		extra+=("$(echo "php$version"-{dev,cli,fpm,sqlite3})" "$(echo "php$version"-{curl,intl,mbstring,mysql,pgsql,xml,zip})")
	done
	cached debian-newest "$packages ${extra[*]}" make_root sid "$packages" experimental "${extra[@]}"
}

cached_zts_php() {
	local version
	version=$("$PHP_CONFIG" --version | cut -d. -f1,2)
	cached "php-$version-zts-debug" "$php_switches $(cc --version | head -n 1)" make_php "$version"
}
