# Sourced by scripts/test and scripts/matrix: tests that run beside those that come after them.
# shellcheck shell=bash

declare -A lane_pid=()

# start_lane NAME COMMAND...: runs it in a subshell, with a folder and results of its own.
start_lane() {
	run_in_lane "$@" &
	lane_pid[$1]=$!
	# Before a release the timed tests run on every platform, and need the machine for themselves.
	[ -z "${TEST_LONG:-}" ] || finish_lanes
}

run_in_lane() {
	# An interrupt can reach a lane twice: through its process group, and from stop_lanes.
	trap 'trap "" TERM HUP; end_child' EXIT
	trap 'exit 143' TERM HUP
	work=$work/lane-$1
	results=$work/results.tsv
	mkdir "$work"
	: >"$results"
	"${@:2}"
}

# Waits for the lanes, and takes their results.
finish_lanes() {
	local name theirs
	for name in "${!lane_pid[@]}"; do
		theirs=$work/lane-$name/results.tsv
		wait "${lane_pid[$name]}" || fail "the lane $name" "exit status $?"
		unset "lane_pid[$name]"
		# A lane may have had no test to run.
		[ ! -s "$theirs" ] || merge_results "$name" "$theirs"
	done
}

stop_lanes() {
	local pid
	for pid in "${lane_pid[@]}"; do
		! kill -TERM "$pid" 2>/dev/null || wait "$pid" || true
	done
}
