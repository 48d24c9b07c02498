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
	status_file=$work/lane-$1.status
	seconds_file=$results.lanes
	# A lane may start a server of its own, and must leave the shared one alone.
	server_pid=
	trap 'end_lane $?' EXIT
	trap 'exit 143' TERM HUP
	work=$work/lane-$1
	results=$work/results.tsv
	mkdir "$work"
	: >"$results"
	"${@:2}"
}

# end_lane STATUS
end_lane() {
	# An interrupt can reach a lane twice: through its process group, and from stop_lanes.
	trap '' TERM HUP
	end_child
	[ -z "$server_pid" ] || stop_server
	processor_seconds "$BASHPID" >>"$seconds_file"
	# In a long run, our process ID can go to another process before anybody waits for us. Bash then forgets this status.
	echo "$1" >"$status_file"
}

# set_niceness NUMBER LANE...: also for what those lanes have started. Only root can lower the number.
set_niceness() {
	local name
	for name in "${@:2}"; do
		if [ -n "${lane_pid[$name]:-}" ] && ! has_ended "$name"; then renice_tree "$1" "${lane_pid[$name]}"; fi
	done
}

# Change the parent first, so that a child which it starts meanwhile inherits the new number.
renice_tree() {
	local pid children
	renice -n "$1" -p "$2" >/dev/null 2>&1 || return 0
	children=$(cat "/proc/$2"/task/*/children 2>/dev/null) || true
	for pid in $children; do renice_tree "$1" "$pid"; done
}

has_ended() { [ -s "$work/lane-$1.status" ]; }

# Waits for the lanes, and takes their results.
finish_lanes() {
	local name theirs status
	for name in "${!lane_pid[@]}"; do
		theirs=$work/lane-$name/results.tsv
		status=0
		if has_ended "$name"; then
			status=$(<"$work/lane-$name.status")
		else
			wait "${lane_pid[$name]}" || status=$?
		fi
		[ "$status" -eq 0 ] || fail "the lane $name" "exit status $status"
		unset "lane_pid[$name]"
		# A lane may have had no test to run.
		[ ! -s "$theirs" ] || merge_results "$name" "$theirs"
	done
}

stop_lanes() {
	local name
	for name in "${!lane_pid[@]}"; do
		if ! has_ended "$name" && kill -TERM "${lane_pid[$name]}" 2>/dev/null; then
			wait "${lane_pid[$name]}" || true
		fi
	done
}
