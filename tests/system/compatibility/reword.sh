# Sourced by packages: brings the messages that a release's tests expect up to date, so that those tests keep running.
# shellcheck shell=bash

# apply_rewordings TREE FOLDER: each line of each file in FOLDER has a path in TREE, an old text and a new text, separated
# by tabs. The lines are applied in order, and each replaces every occurrence. Fails if a line matches nothing.
apply_rewordings() {
	local line path old new source status=0 format=$'^([^\t]+)\t([^\t]+)\t([^\t]*)$'
	[ -d "$2" ] || return 0
	while IFS= read -r line; do
		if [[ ! $line =~ $format ]]; then
			echo "a rewording must have three fields, separated by tabs: $line" >&2
			status=1
			continue
		fi
		path=${BASH_REMATCH[1]} old=${BASH_REMATCH[2]} new=${BASH_REMATCH[3]}
		if ! grep -qsF -- "$old" "$1/$path"; then
			echo "a rewording matches nothing in the last release's $path: $old" >&2
			status=1
			continue
		fi
		# Unlike $(...), read keeps the final newline. It fails at the end of the file.
		IFS= read -r -d '' source <"$1/$path" || true
		printf '%s' "${source//"$old"/"$new"}" >"$1/$path"
	done < <(grep -hsvE '^(#|$)' "$2"/*)
	return $status
}
