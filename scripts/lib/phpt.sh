# Sourced by scripts/test and scripts/matrix: the PHPT suite, run by PHP's own run-tests.php.
# shellcheck shell=bash

# The extensions that some tests need and that this PHP has as files. `make test` would not find them, because it
# looks only in modules/, and would skip those tests without a word.
shared_extensions() {
	local folder name
	folder=$("$PHP_CONFIG" --extension-dir)
	for name in posix pcntl sockets pdo pdo_sqlite; do
		[ ! -f "$folder/$name.so" ] || printf '%s\n' "$name"
	done
}

# php_options SO: the options with which a PHP has the extension and what the tests need beside it.
php_options() {
	local name
	printf '%s\n' -n -d "extension=$1"
	shared_extensions | while read -r name; do printf '%s\n' -d "extension=$name"; done
}

# What a variant of the suite needs beside the build.
variant_options() {
	# What PCRE compiles reads past the end of a string, harmlessly.
	[ "$1" != valgrind ] || printf '%s\n' -d pcre.jit=0
	# An emulator translates code when it first runs. For OpenSSL that can take longer than the default timeouts.
	[ "$1" != arm64 ] || printf '%s\n' -d redislock.timeout=30 -d redislock.connect_timeout=30
	# phpredis, which needs igbinary before it.
	[ "$1" != polyfill ] || printf '%s\n' -d "extension=$build_root/laravel/ext/redis.so"
	[ "$1" = jit ] || return 0
	# Everything is compiled as early as can be, and nothing is given up.
	printf '%s\n' -d opcache.enable_cli=1 -d opcache.jit=tracing -d opcache.jit_buffer_size=64M -d opcache.jit_hot_loop=1 \
		-d opcache.jit_hot_func=1 -d opcache.jit_hot_return=1 -d opcache.jit_hot_side_exit=1
	[ ! -f "$("$PHP_CONFIG" --extension-dir)/opcache.so" ] || printf '%s\n' -d zend_extension=opcache
}

# use_polyfill COPY: the tests there run without the extension, with the classes of integrations/polyfill as Composer loads them.
# Those in its tests/phpt-cannot are left out.
use_polyfill() {
	local copy=$1 pattern left_out
	cp -R "$root/integrations/polyfill" "$copy"
	COMPOSER_ALLOW_SUPERUSER=1 composer dump-autoload --quiet --working-dir="$copy/polyfill"
	echo 'require_once __DIR__ . "/../../../polyfill/vendor/autoload.php";' >>"$copy/tests/php/include/check.inc"
	find "$copy/tests" -name '*.phpt' -exec sed -i -E 's/^redislock$/standard/; s/^\([0-9]+\|polyfill: /(/' {} +
	while read -r pattern _; do
		left_out=$(find "$copy/tests/php" -path "$copy/tests/php/$pattern" -name '*.phpt' -print -delete)
		[ -n "$left_out" ] || fail "phpt (polyfill): phpt-cannot" "there is no $pattern"
	done < <(grep -v '^\(#\|$\)' "$root/integrations/polyfill/tests/phpt-cannot")
}

# The tests that bound a duration, as tests/php/include/timed.inc says.
is_timed() { grep -qF include/timed.inc "$1"; }

# The tests of memory and the others that leave something out under the sanitizers, and those that do not run there.
asan_is_not_enough() {
	[[ $1 =~ /tests/php/(tool/|deployments/|faults/random_rounds) ]] ||
		grep -qE '(TEST|SKIP)_ASAN|FATAL_ERROR|memory_(get|limit)' "$1"
}

# These run thousands of rounds. In a full run they are the group "endurance", and the other platforms leave them out.
endurance_tests='/endurance/|/(random_rounds|foreign_replies|hung_node_no_growth|order_64_processes)\.'

# is_chosen VARIANT PART FILE: whether this PHPT runs. PART is timed, untimed, beside-asan (untimed, and only what
# the run under the sanitizers does not show), slow, endurance or all.
is_chosen() {
	local variant=$1 part=$2 file=$3 name=${3##*/tests/php/}
	[[ $name != deployments/* || -n ${TEST_DEPLOYMENTS:-} ]] || return 1
	[[ -z ${TEST_WITHOUT:-} || ! tests/php/$name =~ $TEST_WITHOUT ]] || return 1
	if [[ -n ${TEST_SLOW:-} && ! $name =~ $TEST_SLOW ]] && grep -qF skipif_slow.inc "$file"; then return 1; fi
	if [ -n "${everyday:-}" ] && grep -qxF "$name" "$root/tests/slowest"; then return 1; fi
	if [[ /$name =~ $endurance_tests ]]; then
		[[ $part == @(timed|endurance) || -z ${has_endurance_group:-} ]] || return 1
	elif [ "$part" = endurance ]; then
		return 1
	fi
	case $part in
		timed) is_timed "$file" || return 1 ;;
		untimed) ! is_timed "$file" || return 1 ;;
		slow) grep -qF skipif_slow.inc "$file" || return 1 ;;
		beside-asan) ! is_timed "$file" && asan_is_not_enough "$file" || return 1 ;;
	esac
	case $variant:$name in
		# The tool is PHP, and a test of it is a process after another, each slow to start under the sanitizers.
		asan:tool/*) return 1 ;;
		# What has one or two processes. The rest measures time, which valgrind stretches, or takes an hour; what matters
		# there is in tests/php/faults/under_valgrind.
		valgrind:acquire/after_own_expiry.phpt | valgrind:synchronized/lost.phpt) return 1 ;;
		valgrind:acquire/* | valgrind:arguments/* | valgrind:inspect/*) ;;
		valgrind:objects/* | valgrind:secrets/* | valgrind:synchronized/*) ;;
		valgrind:tls/mistaken.phpt | valgrind:ownership/renew.phpt) ;;
		valgrind:*) return 1 ;;
		arm64:*) is_arm64_test "tests/php/$name" ;;
	esac
}

# run_phpt VARIANT SO PHP LABEL [PART]: the suite, or a part as for is_chosen. Only the part "timed" checks upper bounds on
# durations, so nothing may compete with it. The suite runs in a copy, because run-tests.php writes beside the tests.
run_phpt() {
	local variant=$1 so=$2 php=$3 label=$4 part=${5:-all} copy=$build_root/phpt-$1 options tests status=0 file busy=1
	[ "$part" != timed ] || copy+=-timed busy=''
	[ "$part" != slow ] || copy+=-slow
	# The group harness runs a few tests again, and must leave the times and the failures of all.
	[ -z "${filter:-}" ] || copy+=-filtered
	rm -rf "$copy"
	mkdir -p "$copy/tests"
	cp -R "$root/bin" "$root/tool" "$root/man" "$copy"
	cp -R "$root/tests/php" "$root/tests/support" "$copy/tests"
	mkdir "$copy/src" && cp -R "$root/src/lua" "$copy/src"
	[ "$variant" != polyfill ] || use_polyfill "$copy"
	mapfile -t options < <(php_options "$so")
	# That PHP has other files than this machine's.
	[ "$variant" != arm64 ] || options=(-n -d "extension=$so" -d extension=posix)
	# That one has everything built in.
	[ "$variant" != musl ] || options=(-n)
	mapfile -t -O ${#options[@]} options < <(variant_options "$variant")
	mapfile -t tests < <(find "$copy/tests" -name '*.phpt' | sort)
	local chosen=()
	for file in "${tests[@]}"; do
		if wanted "$label: ${file##*/tests/php/}" && is_chosen "$variant" "$part" "$file"; then chosen+=("$file"); fi
	done
	[ ${#chosen[@]} -gt 0 ] || return 0
	mapfile -t chosen < <(slow_first "${chosen[@]}")

	export TEST_PHP_SRCDIR=$copy NO_INTERACTION=1
	# Under the sanitizers everything is slower, and memory is not what it seems; a few tests have to know.
	case $variant in asan | valgrind) export TEST_ASAN=1 SKIP_ASAN=1 ;; esac
	if [ "$variant" = valgrind ]; then
		options+=(-m)
		# Without it run-tests.php sees no leak: it looks for "ERROR SUMMARY: 0", and a leak is no error by itself.
		export VALGRIND_OPTS="--leak-check=full --show-leak-kinds=definite --errors-for-leak-kinds=definite --trace-children-skip=*redis-server*,*valkey-server*,*/sh,*/env,*/openssl"
	fi
	# -x is PHP's own way to leave out what is slow: such a test says so in --SKIPIF--, see tests/php/include/skipif_slow.inc.
	[ -z "${quick:-}" ] || options+=(-x)
	one_test_at_a_time | in_given_order | without_retries | with_times >"$work/run-tests.php"
	# A test that is interrupted cannot clean up; what it has made goes with $work. A short name: sockets have few bytes for it.
	mkdir -p "$work/t"
	local runner=(env TMPDIR="$work/t" TEST_TIMES="$copy/times" TEST_BUSY="$busy" "$(php_binary)" -n "$work/run-tests.php" -q
		-p "$php" "${options[@]}" --set-timeout "$phpt_timeout" --show-diff --no-color --no-progress -g FAIL,SKIP,BORK,WARN,LEAK,XFAIL,XLEAK)
	# Tests mostly wait for processes and servers, so more of them than processors.
	run_child announcing_failures "$label" "${runner[@]}" -j"${TEST_JOBS:-$(($(nproc) * 5))}" -W "$work/phpt.tsv" \
		"${chosen[@]}" || status=$?
	unset TEST_PHP_SRCDIR TEST_ASAN SKIP_ASAN VALGRIND_OPTS

	take_phpt_results "$label" "$copy"
	printf '   the longest, in seconds of the clock and of the processors; all are in %s\n' "$copy/times"
	sort -rn "$copy/times" | sed -n '1,3s/^/   /p' || true
	local counted
	counted=$(wc -l <"$work/phpt.tsv")
	if [ "$counted" -ne "${#chosen[@]}" ]; then
		fail "$label: run-tests.php" "$counted results for ${#chosen[@]} tests, exit status $status"
		tail -n 30 "$work/phpt.log"
	fi
}

# Those that say of themselves that they are slow come first: one that takes a minute must not begin when all others are done.
slow_first() {
	{
		printf '%s\n' "$@" | grep -F /tests/php/deployments/ || true
		grep -lF skipif_slow.inc "$@" || true
		printf '%s\n' "$@"
	} | awk '!seen[$0]++'
}

# PHP's run-tests.php, but for one thing: it gives 33 tests at once to each of its workers, and in the end most of them have
# nothing to do while the last one still has a folder of slow tests. Here each gets one, and comes back for another.
one_test_at_a_time() { sed 's/count(\$files) <=\{0,1\} \$batchSize/count($files) < 1/' "$build_root/default/run-tests.php"; }

# in_given_order: filters run-tests.php, which would sort the tests by name and so undo slow_first.
in_given_order() { sed '/usort(\$test_files, /d'; }

# with_times: filters run-tests.php, so that it appends each test's seconds, its processor seconds and its name to TEST_TIMES.
with_times() {
	# It must also wait for its workers, or their time would be missing from the group's.
	sed 's/\$result = run_test(/$result = run_timed_test(/; s/proc_terminate(\(\$workerProcs\[\$i\]\));/& proc_close(\1);/'
	cat <<-'PHP'
		function run_timed_test(string $php, $file, array $env): string
		{
			$now = function (): array {
				$used = getrusage(1);
				$microseconds = $used['ru_utime.tv_usec'] + $used['ru_stime.tv_usec'];
				return [hrtime(true) / 1e9, $used['ru_utime.tv_sec'] + $used['ru_stime.tv_sec'] + $microseconds / 1e6];
			};
			[$begin, $result, $end] = [$now(), run_test($php, $file, $env), $now()];
			$name = preg_replace('~.*/tests/php/~', '', $file);
			$line = sprintf("%6.1f %9.1f  %s\n", $end[0] - $begin[0], $end[1] - $begin[1], $name);
			file_put_contents($env['TEST_TIMES'], $line, FILE_APPEND);
			return $result;
		}
	PHP
}

# announcing_failures LABEL COMMAND...: logs what run-tests.php prints, and names each test as soon as it fails.
announcing_failures() {
	local label=$1
	shift
	"$@" 2>&1 | tee "$work/phpt.log" | sed -unE "s,^(FAIL|BORK|WARN|LEAK).*\[tests/php/(.*\.phpt)\].*,  failing: $label: \2,p"
}

take_phpt_results() {
	local label=$1 copy=$2 status file reason failed=0
	while IFS=$'\t' read -r status file; do
		file=${file#"$copy"/}
		file=${file#tests/php/}
		case $status in
			PASSED) pass "$label: $file" ;;
			SKIPPED)
				reason=$(grep -F "[tests/php/$file]" "$work/phpt.log" | sed -n 's/^SKIP.*\] reason: //p' | head -n 1)
				skip "$label: $file" "${reason:-no reason}"
				;;
			# That includes a warning, and a test that is expected to fail.
			*) fail "$label: $file" "$status"; failed=1 ;;
		esac
	done <"$work/phpt.tsv"
	[ $failed -eq 0 ] || sed -n '/^Running selected tests/,/^Number of tests/p' "$work/phpt.log" | grep -vE '^(SKIP|Running|Spawning|Number of|=+$|$)' | head -n 300 | failure_output || true
}
