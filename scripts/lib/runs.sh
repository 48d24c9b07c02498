# Sourced by scripts/test: what .ci/run tests for each change, and what .ci/nightly tests.
# shellcheck shell=bash
# shellcheck disable=SC2154,SC2034 # the options, $root and $work are those of scripts/test

# groups_of change|nightly: prints the groups of that run, a line each.
groups_of() {
	local name level
	for name in "${group_names[@]}"; do
		level=${group_level[$name]/default/change}
		if [ "$level" = "$1" ]; then echo "$name"; fi
	done
	# Other platforms take long, and Debian unstable can fail for reasons that have nothing to do with a change.
	if [ "$1" = nightly ]; then "$root/scripts/matrix" --list | sed 's/^/matrix:/'; fi
}

# select_run change|nightly: sets the options of scripts/test.
select_run() {
	local name
	for name in $(groups_of "$1"); do select_group "$name"; done
}

# differences MISSING REPEATED WANTED-FILE FOUND-FILE: prints each line that is not found exactly as often as wanted.
differences() { diff <(sort "$3") <(sort "$4") | sed -n "s|^<|$1:|p; s|^>|$2:|p" || true; }

# For the checks of the tree: together, the two scripts run each group, platform and part of a package exactly once.
runs_cover_everything() (
	local script name
	unset TEST_LONG
	full=yes filter='' selected=() matrix=yes matrix_parts=() only_programs=''
	list_selected >"$work/whole"
	matrix=''
	for script in run nightly; do
		selected=() matrix_parts=()
		for name in $("$root/.ci/$script" --list); do select_group "$name"; done
		list_selected
	done >"$work/both"
	differences 'in neither .ci/run nor .ci/nightly' 'runs twice' "$work/whole" "$work/both"
)

# For the checks of the tree: each package's test script, and each part that it offers, is called by one of the runs.
runs_call_every_package() (
	local script package part
	unset TEST_LONG
	# shellcheck disable=SC2317 # the groups' functions call these
	program() { echo "${*:2} "; }
	# shellcheck disable=SC2317
	at_once() { "${@:2}"; }
	{ run_integrations; run_scenarios; } >"$work/package-commands"
	for script in "$root"/integrations/*/test; do
		package=${script#"$root"/}
		for part in '' $(sed -nE '2,/^set /s/^#   (--[a-z0-9-]+) .*/\1/p' "$script"); do
			# This adds a package of a third party, and runs before a release.
			[ "$part" != --gedmo ] || continue
			grep -qE -- "/$package (.* )?${part:+$part }" "$work/package-commands" || echo "nothing runs $package $part"
		done
	done
)

# For the checks of the tree: the jobs of each workflow have each group of its script once, and a release needs both.
workflows_cover_the_runs() (
	local pair workflow script job nightly='uses: ./.github/workflows/nightly-groups.yml'
	unset TEST_LONG
	for pair in ci:run nightly-groups:nightly; do
		workflow=${pair%:*}.yml script=.ci/${pair#*:}
		differences "in no job of $workflow" "repeated in $workflow, or not part of $script" <("$root/$script" --list) \
			<(sed -n 's/^ *- groups: //p' "$root/.github/workflows/$workflow" | xargs -n 1)
	done
	job_has nightly.yml groups "$nightly" || echo "nightly.yml does not run .ci/nightly"
	job_has release.yml nightly "$nightly" || echo "release.yml does not run .ci/nightly"
	job_has release.yml tests 'command: .ci/run' || echo "release.yml does not run .ci/run"
	for job in tests nightly; do
		job_has release.yml release "needs: .*\b$job\b.*" || echo "the release does not wait for the job $job"
	done
)

# job_has WORKFLOW JOB PATTERN: whether a whole line of that job matches, apart from its indentation.
job_has() { grep -qxE " *$3" <(sed -n "/^  $2:/,/^  [a-z]/p" "$root/.github/workflows/$1"); }
