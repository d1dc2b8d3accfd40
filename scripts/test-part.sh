#!/usr/bin/env bash
# Cargo's runner in scripts/test.sh: scripts/test-part.sh PART PROGRAM ARGUMENT… runs a test program if it is of that part, `end-to-end` or `other`.
set -euo pipefail
case $CARGO_PKG_NAME/${2##*/} in
    integration-tests/suite-*) part=end-to-end ;;
    *) part=other ;;
esac
[ "$part" != "$1" ] || exec "${@:2}"
echo "     (runs with the $part tests)"
