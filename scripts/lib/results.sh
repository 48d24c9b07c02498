# Sourced by scripts/test: keeps the result of every test, and the account at the end.
# shellcheck shell=bash

# Needs: $work, a temporary folder. One line per test: PASS|FAIL|SKIP, its name, the reason.
results=$work/results.tsv
: >"$results"
allowed_skips=$root/tests/allowed_skips

# wanted NAME: does --filter let this test run?
wanted() { [[ -z ${filter:-} || $1 == *"$filter"* ]]; }

pass() { printf 'PASS\t%s\t\n' "$1" >>"$results"; }

fail() {
	printf 'FAIL\t%s\t%s\n' "$1" "${2:-}" >>"$results"
	printf '  FAIL %s%s\n' "$1" "${2:+: $2}"
}

# Prints the output of a failed test. The summary repeats its start, because a log may be cut down to its end.
failure_output() {
	sed 's/^/       /' | tee "$results.last"
	head -n 25 "$results.last" >>"$results.output"
}

# A skip is a failure unless somebody wrote down that this reason is all right: a test nobody notices missing is none.
skip() {
	local pattern
	while IFS= read -r pattern; do
		# shellcheck disable=SC2053 # the right side is a pattern
		if [[ $2 == $pattern ]]; then
			printf 'SKIP\t%s\t%s\n' "$1" "$2" >>"$results"
			return
		fi
	done < <(sed "${TEST_EVERY_PLATFORM:+/^# Not under .ci/q}" "$allowed_skips" | grep -v '^ *\(#\|$\)')
	fail "$1" "skipped, and tests/allowed_skips does not allow this reason here: $2"
}

# check NAME COMMAND...: one test, which passes if COMMAND prints nothing and does not fail.
check() {
	local name=$1 said
	shift
	wanted "$name" || return 0
	if said=$("$@" 2>&1) && [ -z "$said" ]; then
		pass "$name"
	else
		fail "$name"
		printf '%s\n' "${said:-(it said nothing)}" | failure_output
	fi
}

# merge_results NAME FILE: adds what another run wrote with --results. A run that ends early writes nothing.
merge_results() {
	if [ -s "$2" ]; then cat "$2" >>"$results"; else fail "$1" "it gave no results"; fi
	[ ! -f "$2.output" ] || cat "$2.output" >>"$results.output"
	[ ! -f "$2.times" ] || cat "$2.times" >>"$results.times"
}

# copy_results FILE: for --results, and merge_results.
copy_results() {
	local part
	for part in '' .output .times; do
		[ ! -f "$results$part" ] || cp "$results$part" "$1$part"
	done
}

count() { awk -F'\t' -v status="$1" '$1 == status { n++ } END { print n + 0 }' "$results"; }

# seconds_without_lanes PID: leaves out the lanes that have ended. The kernel adds their time to that shell's, so it
# would count for the group that the shell is running at that moment.
seconds_without_lanes() {
	local lanes=0
	[ ! -f "$results.lanes" ] || lanes=$(paste -sd+ "$results.lanes")
	echo $(($(processor_seconds "$1") - lanes))
}

# Runs a group of tests and says how it went and how long it took; nothing, if --filter leaves none of it.
group() {
	local title=$1 passed failed skipped start=$SECONDS shell=$BASHPID used
	shift
	used=$(seconds_without_lanes "$shell")
	passed=$(count PASS) failed=$(count FAIL) skipped=$(count SKIP)
	[ -n "${filter:-}" ] || printf '== %s\n' "$title"
	"$@"
	passed=$(($(count PASS) - passed)) failed=$(($(count FAIL) - failed)) skipped=$(($(count SKIP) - skipped))
	used=$(($(seconds_without_lanes "$shell") - used))
	[ -z "${filter:-}" ] || [ $((passed + failed + skipped)) -gt 0 ] || return 0
	printf '   %s: %s passed, %s failed, %s skipped in %s s, processor %s s\n' "$title" $passed $failed $skipped \
		$((SECONDS - start)) $used
	printf '   %6s %9s  %s\n' $((SECONDS - start)) $used "$title" >>"$results.times"
}

# summary [COMMAND]: the last lines of the run, which include what COMMAND prints. Fails if anything failed or nothing ran.
summary() {
	local passed failed skipped
	passed=$(count PASS) failed=$(count FAIL) skipped=$(count SKIP)
	if [ "$skipped" -gt 0 ]; then
		printf '== skipped\n'
		awk -F'\t' '$1 == "SKIP" { print "   " $2 ": " $3 }' "$results"
	fi
	if [ -f "$results.times" ]; then
		printf '== seconds; groups overlap\n   %6s %9s\n' clock processor
		cat "$results.times"
		printf '   %6s %9s  %s\n' $SECONDS "$(processor_seconds $$)" "the whole run"
	fi
	"$@"
	if [ "$failed" -gt 0 ]; then
		printf '== failed\n'
		[ ! -f "$results.output" ] || sed 's/^ */   | /' "$results.output"
		awk -F'\t' '$1 == "FAIL" { print "   " $2 ($3 == "" ? "" : ": " $3) }' "$results"
	fi
	printf '\n%s passed, %s failed, %s skipped\n' "$passed" "$failed" "$skipped"
	[ "$failed" -eq 0 ] && [ "$passed" -gt 0 ]
}
