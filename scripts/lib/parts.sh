# Sourced by scripts/test: the parts of --before-release. Each should take well under an hour on two slow cores.
# shellcheck shell=bash
# shellcheck disable=SC2154,SC2034 # the options and $root are those of scripts/test

part_names=()
declare -A part_groups part_programs

# define_part NAME GROUPS [PROGRAMS]
#
# In GROUPS, matrix:NAME is that part of scripts/matrix. PROGRAMS is a regular expression for the names of the only
# programs to run, where a group is too long for one part.
define_part() {
	part_names+=("$1")
	part_groups[$1]=$2 part_programs[$1]=${3:-}
}

define_part phpt       'timed docs tree phpt ops harness polyfill'
define_part sanitizers 'unit asan coverage endurance'
define_part linters    'lint tooling'
define_part simulation 'simulation schedules'
define_part sweep      'sweep'
define_part fuzz       'fuzz'
define_part valgrind   'valgrind matrix:valgrind'
for version in 11 12; do
	define_part "laravel-$version" integrations "^integrations/laravel, Laravel $version(,|$)"
done
define_part symfony  integrations '^integrations/symfony, Symfony '
define_part slow-packages 'slow-packages'
define_part packages 'integrations scenarios' \
	'^integrations/([a-z]+$|pdo on the extension|symfony on (DBAL|the poly))|^Kvrocks'
define_part faults   scenarios 'fenced writes under faults$|, stalls$|on Galera$|^MySQL: '
define_part runtimes 'integrations scenarios' '^(the reload|tenants) with |under (Horizon|Octane)$|on RabbitMQ$|^recovery: |on a system in use$'
define_part manual   scenarios "^the manual's own Composer commands: "
define_part checkout scenarios '^the checkout at each step, '
define_part fence    scenarios '^(the fence|lost locks): '
for database in pgsql mariadb mysql sqlite; do
	define_part "withdrawals-$database" scenarios "^once\(\): withdrawals under faults, $database$"
done
unset version database
define_part releases    'releases scenarios' '^compatibility: '
define_part install     'install'
define_part lifecycle   'lifecycle'
define_part demo        'demo'
define_part bench       'bench'
define_part zts         'matrix:no-tls matrix:zts'
define_part debian-13   'matrix:debian-13 matrix:debian-13-packages'
define_part newest      'matrix:newest'
define_part newest-packages 'matrix:newest-packages'
define_part arm64       'matrix:arm64'
define_part musl        'matrix:musl'
define_part macos       'matrix:macos'
define_part amphp       'matrix:amphp'
define_part redis-6.0   'matrix:redis-6.0'
define_part postgresql  'matrix:postgresql-18'
define_part mysql       'matrix:mysql-9'
define_part mariadb     'matrix:mariadb-11'

is_part() { [ -n "${part_groups[$1]:-}" ]; }

list_parts() {
	local name
	for name in "${part_names[@]}"; do
		printf '%-20s %s\n' "$name" "${part_groups[$name]}${part_programs[$name]:+: ${part_programs[$name]}}"
	done
}

# select_part NAME: sets the options of scripts/test.
select_part() {
	local group
	selected=() matrix='' matrix_parts=() only_programs=${part_programs[$1]}
	for group in ${part_groups[$1]}; do select_group "$group"; done
}

# Prints what the selected groups would run, a line each, and runs nothing. It names the programs of a group that the
# parts divide, and the parts of scripts/matrix.
list_selected() (
	local group name divided=' '
	for name in "${part_names[@]}"; do
		[ -z "${part_programs[$name]}" ] || divided+="${part_groups[$name]} "
	done
	# shellcheck disable=SC2317 # the group's function calls it
	run_row() {
		[ ${#row_names[@]} -eq 0 ] || printf '%s\n' "${row_names[@]}"
		row_names=()
	}
	for group in "${group_names[@]}"; do
		if ! is_selected "$group"; then
			continue
		elif [[ $divided == *" $group "* ]]; then
			"${group_function[$group]}"
		elif [ "$group" != matrix ]; then
			echo "$group"
		elif [ ${#matrix_parts[@]} -gt 0 ]; then
			printf 'matrix:%s\n' "${matrix_parts[@]}"
		else
			"$root/scripts/matrix" --list | sed 's/^/matrix:/'
		fi
	done
)

# For the checks of the tree: prints what the parts run more often or less often than the whole run does.
parts_cover_the_release_run() (
	local name
	export TEST_LONG=1
	work=$work/parts full=yes filter='' selected=() matrix=yes matrix_parts=() only_programs=''
	mkdir -p "$work"
	list_selected >"$work/whole"
	for name in "${part_names[@]}"; do
		select_part "$name"
		list_selected | grep . || echo "nothing, in the part $name"
	done >"$work/parts"
	differences 'in no part of scripts/lib/parts.sh' 'once too often' "$work/whole" "$work/parts"
)
