# Shortens the output of `go test -v` to the results of the packages, and the output of the tests that have failed or not finished,
# and the times of tests that have taken a minute.
# It writes a line with the package, the name and the reason of each skipped test to the file in the variable skipped.

function topLevel(name) { sub("/.*", "", name); return name }

BEGIN { printf "" > skipped }
/^=== / { current = $3; next }
/^ *--- SKIP: / { skips[$3] = last[$3] }
/^--- PASS: / && substr($4, 2) + 0 >= 60 { print }
/^--- (PASS|SKIP): / { delete output[$3]; current = "" }
/^ *--- (PASS|SKIP): / || /^(PASS$|\? )/ { next }
/^--- FAIL: / { printf "%s\n%s", $0, output[$3]; delete output[$3]; current = ""; next }
/^(ok  |FAIL)\t/ {
	for (test in output) printf "--- UNFINISHED: %s\n%s", test, output[test]
	for (test in skips) print $2, test, skips[test] > skipped
	split("", output); split("", skips); split("", last); current = ""
}
current == "" { print; fflush(); next }
{
	output[topLevel(current)] = output[topLevel(current)] $0 "\n"
	sub(/^ *[^ ]+\.go:[0-9]+: /, ""); last[current] = $0
}
