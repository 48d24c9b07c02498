# Sourced by scripts/test: what the documentation says, and ops/.
# shellcheck shell=bash

# The code blocks of the documentation, see tests/system/docs/run.php.
run_docs() {
	local options status name reason files database
	mapfile -t options < <(php_options "$so")
	# The code of a framework's page needs that framework: the tests of its package run it.
	mapfile -t files < <(tree_files README.md 'docs/*.md' \
		':!docs/laravel' ':!docs/symfony' ':!docs/extension/event-loops.md')
	[ ${#files[@]} -gt 0 ] || { fail "docs: there are none"; return; }
	files+=(integrations/{cli,laravel,polyfill,session,symfony}/README.md stubs/README.md)
	# scripts/demo runs transfer.php.
	mapfile -t -O ${#files[@]} files < <(tree_files 'examples/*.php' ':!examples/transfer.php')
	run_child env -C "$root" "$(php_binary)" -n "$root/tests/system/docs/run.php" "$TEST_REDIS_SOCKET" "${filter:-}" "${files[@]}" \
		-- "${options[@]}" >"$work/docs.tsv" 2>"$work/docs.log" || fail "docs: tests/system/docs/run.php" "exit status $?"
	while IFS=$'\t' read -r status name reason; do
		wanted "docs: $name" || continue
		case $status in
			PASS) pass "docs: $name" ;;
			SKIP) skip "docs: $name" "$reason" ;;
			*) fail "docs: $name" "$reason" ;;
		esac
	done <"$work/docs.tsv"
	sed 's/^/       /' "$work/docs.log"
	program "docs: a planned failover" env "TEST_PHP_EXTRA_ARGS=${options[*]@Q}" "$(php_binary)" "${options[@]}" \
		"$root/tests/system/docs/planned_failover.php" "$root/docs/operations/failover.md"
	if wanted "docs: an unchecked acquire() is found"; then
		find_unchecked_acquire "${options[@]}"
	fi
	[ -z "$everyday" ] || return 0
	for database in sqlite ${TEST_LONG:+pgsql mysql}; do
		case $database in
			pgsql) options+=(-d extension=pdo_pgsql) ;;
			mysql) options+=(-d extension=mysqlnd -d extension=pdo_mysql -d extension=mysqli) ;;
		esac
		program "docs: races on $database" "$root/integrations/pdo/with-database" "$database" -- \
			"$(php_binary)" "${options[@]}" -d "redislock.servers=unix://$TEST_REDIS_SOCKET" \
			"$root/tests/system/docs/races/run.php" "$database"
	done
}

# find_unchecked_acquire PHP-OPTION...: if run.php missed which locks a block takes, it would silently test less.
find_unchecked_acquire() {
	local name="docs: an unchecked acquire() is found" result
	printf '%s\n' '~~~php' '$lock = new RedisLock("unchecked");' '$lock->acquire();' '~~~' >"$work/unchecked.md"
	result=$("$(php_binary)" -n "$root/tests/system/docs/run.php" "$TEST_REDIS_SOCKET" '' "$work/unchecked.md" -- "$@")
	if [[ $result == *'it goes on without the lock'* ]]; then pass "$name"; else fail "$name" "$result"; fi
}

# Prints the path of promtool. Where it is not installed, it is taken out of Debian's package without installing that:
# the package would also start a Prometheus, now and after every boot.
find_promtool() {
	local folder=$build_root/promtool
	if command -v promtool; then
		return
	fi
	if [ ! -x "$folder/usr/bin/promtool" ]; then
		say "fetching promtool"
		rm -rf "$folder"
		mkdir -p "$folder"
		(cd "$folder" && { download_promtool || { alone update_lists && download_promtool; }; } &&
			dpkg-deb -x ./*.deb . && rm ./*.deb) >"$build_root/promtool.log" 2>&1 ||
			{ tail -n 20 "$build_root/promtool.log" >&2; return 1; }
	fi
	printf '%s\n' "$folder/usr/bin/promtool"
}

# Debian 12 has no separate package for it.
download_promtool() { apt-get download -q promtool || apt-get download -q prometheus; }

# Prints a folder with the unpacked Debian packages whose configuration files the manual edits. The machine's own files
# may have been changed, and installing these packages would start their servers at every boot.
find_stock_files() {
	local folder=$build_root/stock package
	local download=(apt-get download -q redis-server redis-sentinel supervisor mariadb-server prometheus
		"php$("$PHP_CONFIG" --version | cut -d. -f1,2)-"{fpm,common})
	if [ ! -e "$folder/complete" ]; then
		say "fetching the stock configuration files"
		rm -rf "$folder"
		mkdir -p "$folder"
		(cd "$folder" && { "${download[@]}" || { alone update_lists && "${download[@]}"; }; } &&
			for package in ./*.deb; do dpkg-deb -x "$package" . || exit; done && rm ./*.deb && touch complete) \
			>"$build_root/stock.log" 2>&1 || { tail -n 20 "$build_root/stock.log" >&2; return 1; }
	fi
	printf '%s\n' "$folder"
}

try_system_in_use() {
	local options stock promtool
	need php-fpm has_fpm
	need systemd command -v systemd-analyze
	need python3-pkg-resources /usr/bin/python3 -c 'import pkg_resources'
	need mariadb-server has_program mariadbd
	need php-mysql php_has pdo_mysql
	need zip command -v zip
	install_missing
	stock=$(find_stock_files) || return
	promtool=$(find_promtool) || return
	mapfile -t options < <(php_options "$so")
	"$root/integrations/pdo/with-database" pgsql -- \
		env "TEST_PHP_EXTRA_ARGS=${options[*]@Q}" "TEST_STOCK=$stock" "TEST_PROMTOOL=$promtool" "$(php_binary)" "${options[@]}" \
		-d extension=pdo_pgsql -d extension=mysqlnd -d extension=pdo_mysql "$root/tests/system/docs/in_use/run.php" "$root/docs"
}

update_lists() {
	local sudo=()
	[ "$(id -u)" -eq 0 ] || sudo=(sudo)
	"${sudo[@]}" apt-get update -q </dev/null
}

# The alerts and the dashboard in ops/, and the text of the metrics.
run_ops() {
	local promtool options
	wanted "ops: promtool" || return 0
	promtool=$(find_promtool) || { fail "ops: promtool" "there is no promtool; install Debian's promtool or prometheus"; return; }
	mapfile -t options < <(php_options "$so")
	program "ops: promtool" "$(php_binary)" "${options[@]}" -d redislock.stats_groups=1 "$root/tests/system/ops/run.php" "$promtool" \
		"$TEST_REDIS_SOCKET"
}
