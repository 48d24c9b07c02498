# Sourced by packages: which tests of a release can tell something that today's tests do not.
# shellcheck shell=bash

# changed_tests OLD-TREE NEW-TREE PACKAGE: prints the names of the old tests that have changed or are gone, and of those that
# use changed support code or run changed pages of the manual. A file that is new changes no old test.
changed_tests() (
	local new=$2 package=$3 tests=integrations/$3/tests file
	cd "$1" || exit
	is_changed() { ! cmp -s "$1" "$new/$1" && ! keeps_checks "$1" "$new/$1" "$tests" && ! is_restyled "$1" "$new"; }
	{
		while read -r file; do
			if is_changed "$file"; then users_of "$file" "$tests"; fi
		done < <(find "$tests" -type f)
		for file in docs/*.md "integrations/$package/README.md"; do
			if is_changed "$file"; then
				grep -rlE "/\.\./(docs/(\\\$|['\"]|$(basename "$file"))|$(basename "$file"))" "$tests" | only_tests
			fi
		done
	} | sed 's|.*/||; s/\.php$//' | sort -u
)

# keeps_checks OLD-FILE NEW-FILE FOLDER: whether today's tests still run all that the old file checked.
keeps_checks() {
	[ -f "$2" ] || return 1
	# shellcheck disable=SC2154 # $root comes from scripts/lib/common.sh
	case ${1##*/} in
		# It has only gained packages, which new tests need.
		composer.json)
			! grep -qvE '^([0-9]|> *"[a-z0-9_.-]+/[^"]+": "[~^0-9])' <(diff <(sed 's/,$//' "$1") <(sed 's/,$//' "$2"))
			;;
		[[:upper:]]*.php) "$(php_binary)" "$root/tests/system/compatibility/keeps_checks.php" "$@" >&2 ;;
		*) return 1 ;;
	esac
}

# is_restyled FILE NEW-TREE: whether the whole difference is one commit that has changed only the form,
# which includes the name of the file.
is_restyled() {
	local commit
	while read -r commit; do
		if cmp -s "$1" <(git -C "$2" show "$commit^:$1" 2>/dev/null) &&
			cmp -s <(cat "$2/$1" 2>/dev/null) <(git -C "$2" show "$commit:$1" 2>/dev/null); then
			return 0
		fi
	done < <(grep -sv '^#' "$2/.git-blame-ignore-revs")
	return 1
}

# PHPUnit's test classes, and the programs that lie directly in the folder of sessions.
only_tests() { grep -E 'Test\.php$|/session/tests/[^/]*\.php$' || true; }

is_class() { [[ ${1##*/} == [[:upper:]]* ]]; }

# is_required FILE FOLDER: whether a test loads this script itself.
is_required() { grep -rqE --include='*Test.php' "require_once __DIR__ \. '.*/${1##*/}';" "$2"; }

# names_of FOLDER: reads files, and prints the word by which other files use each.
names_of() {
	local file
	while read -r file; do
		if is_class "$file" || ! is_required "$file" "$1"; then file=${file%.php}; fi
		echo "${file##*/}"
	done
}

# users_of FILE FOLDER: the tests that are this file, require it or name its class, also through other files. Any other
# file may be loaded by the framework, so then it is all of them.
users_of() {
	local found=$1 before='' names
	if is_class "$1" || is_required "$1" "$2"; then
		while [ "$found" != "$before" ]; do
			before=$found
			names=$(names_of "$2" <<<"$found")
			found=$({ echo "$found"; grep -rlwF "$names" "$2"; } | sort -u)
		done
	fi
	found=$(only_tests <<<"$found")
	if [ -n "$found" ]; then echo "$found"; else find "$2" -type f | only_tests; fi
}
